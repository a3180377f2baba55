import Primitives

/// The time zone of timestamp literals that specify none: UTC, or the process's zone as in Cassandra.
///
/// The setting applies to all nodes in the process.
package enum LocalZone {
    /// Returns the zone's UTC offset in seconds at a local time, given as seconds since 1970.
    package typealias Difference = @Sendable (_ localSeconds: Int64) -> Int

    private static let utcOffset = Hook<Difference>()

    /// Sets the default zone. Nil restores UTC.
    package static func use(_ utcOffset: Difference?) {
        LocalZone.utcOffset.set(utcOffset)
    }

    static func secondsAheadOfUTC(whenShowing localSeconds: Int64) -> Int {
        utcOffset.function?(localSeconds) ?? 0
    }
}
