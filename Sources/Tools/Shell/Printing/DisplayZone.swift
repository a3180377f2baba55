/// The time zone in which the shell shows timestamps.
package struct DisplayZone: Equatable, Sendable {
    /// The UTC offset in seconds at an instant, which is given in seconds since 1970.
    package typealias Offset = @Sendable (Int64) -> Int

    package let name: String
    let secondsAheadOfUTC: Offset

    package init(name: String, secondsAheadOfUTC: @escaping Offset) {
        self.name = name
        self.secondsAheadOfUTC = secondsAheadOfUTC
    }

    package static func == (left: DisplayZone, right: DisplayZone) -> Bool { left.name == right.name }
}
