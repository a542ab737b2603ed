// MoaiFlow's API uses the types of these modules, so programs get them with one import.
@_exported public import MoaiCRDT
@_exported public import MoaiMerge
