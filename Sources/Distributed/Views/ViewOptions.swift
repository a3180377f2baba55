/// The settings of view builds and checks.
package struct ViewOptions: Sendable {
    /// The view build throughput limit per node; 0 for no limit. `checkBytesPerSecond` is the same for view checks.
    package var buildBytesPerSecond: Int = 0
    package var checkBytesPerSecond: Int = 0
    /// The time between periodic checks; nil for none.
    package var checkPeriod: Duration?
    /// Whether the commit log is synced before a write is acknowledged.
    package var syncsEveryWrite: Bool = true

    package init() {}
}
