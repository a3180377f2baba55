// The engine's interface names the types of the targets below it, so that `import Storage` is enough for its users.
@_exported public import CommitLog
@_exported public import Indexes
@_exported public import Tables
@_exported public import TextAnalysis
