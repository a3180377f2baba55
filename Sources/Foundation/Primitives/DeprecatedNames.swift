// Former names of public types, kept so that existing programs compile.

@available(*, deprecated, renamed: "ReservedBytes")
public typealias ReservedRoom = ReservedBytes
