#if PLANTS
/// Switches that change how nodes work but must not change any result. Set by the differential test (docs/TESTING.md).
///
/// Like injected bugs, they affect the entire process, are set by the simulator's single thread, and are not shipped.
package enum TestSwitches {
    /// Makes batch sizes and internal limits small, so that a few rows cross them.
    package nonisolated(unsafe) static var hasSmallLimits: Bool = false
    /// Sends every request through the general path.
    package nonisolated(unsafe) static var skipsHotPath: Bool = false
}

/// Returns a batch size or internal limit: `small` under `TestSwitches.hasSmallLimits`, otherwise `normal`.
package func internalLimit(_ normal: Int, small: Int) -> Int { TestSwitches.hasSmallLimits ? small : normal }
#else
@inlinable @inline(__always)
package func internalLimit(_ normal: Int, small: Int) -> Int { normal }
#endif
