// Programs that import only MoaiFlow use the values, patches and merge of MoaiMerge as if they were declared here.
@_exported public import MoaiMerge
