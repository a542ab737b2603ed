// A program needs to import only MoaiFlowClient.
@_exported public import MoaiFlow
