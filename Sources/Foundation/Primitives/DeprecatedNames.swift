// Former names of public declarations, kept so that existing programs compile.

@available(*, deprecated, renamed: "ReservedBytes")
public typealias ReservedRoom = ReservedBytes
