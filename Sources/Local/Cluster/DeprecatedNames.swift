// Former names of public types, kept so that existing programs compile.

@available(*, deprecated, renamed: "ReplyAddress")
public typealias ReplyPlace = ReplyAddress
