// Former names of public types, kept so that existing programs compile.

@available(*, deprecated, renamed: "ByteComparableEncoding")
public typealias ComparableForm = ByteComparableEncoding
