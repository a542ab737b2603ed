// A program needs to import only MoaiFlowSQLite.
@_exported public import MoaiFlow
