// Former names of public declarations, kept so that existing programs compile.

@available(*, deprecated, renamed: "ByteComparableEncoding")
public typealias ComparableForm = ByteComparableEncoding
