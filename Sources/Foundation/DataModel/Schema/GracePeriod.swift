import Primitives

/// How long a table's tombstones are kept, and the time after which none can have been purged.
///
/// Raising `gc_grace_seconds` does not bring purged tombstones back, so it must not make old hints, batches or Paxos
/// decisions acceptable again. The floor records where a former, shorter grace period started when it was replaced.
/// Reads and compaction use `start(at:)`. Code that relies on a tombstone still existing uses a floored start.
@usableFromInline
package struct GracePeriod: Hashable, Sendable {
    /// `gc_grace_seconds`.
    @usableFromInline package var seconds: Int64
    /// Tombstones from before this time outlived a former, shorter grace period; `.min` if there was none.
    @usableFromInline package var floorMicroseconds: Int64

    @inlinable
    package init(seconds: Int64, floorMicroseconds: Int64 = .min) {
        self.seconds = seconds
        self.floorMicroseconds = floorMicroseconds
    }

    /// Returns the second before which tombstones have outlived the current grace period.
    @inlinable
    package func start(at now: Int64) -> Int64 { now &- seconds }

    /// Returns the second before which tombstones may have outlived the current or a former grace period. A floor in the
    /// future counts as `now`.
    ///
    /// - Parameter roundingFloorUp: whether the second that contains the floor also counts as outlived.
    package func flooredStart(at now: Int64, roundingFloorUp: Bool) -> Int64 {
        max(start(at: now), min(floorMicroseconds / 1_000_000, now) + (roundingFloorUp ? 1 : 0))
    }

    /// Returns the time before which tombstones may have outlived the current or a former grace period, in microseconds
    /// since 1970.
    ///
    /// - Parameter ignoringFutureFloor: whether to disregard a floor in the future, which comes from a wrong clock.
    @inlinable
    package func flooredStart(atMicroseconds now: Int64, ignoringFutureFloor: Bool) -> Int64 {
        max(now &- seconds &* 1_000_000, ignoringFutureFloor && floorMicroseconds > now ? .min : floorMicroseconds)
    }
}

extension TableOptions {
    /// The extension that stores the floor, in microseconds since 1970, as an i64.
    package static let graceFloorName: String = "martlet_grace_floor"

    /// The grace period with its floor, which costs a lookup in `extensions`.
    package var gracePeriod: GracePeriod {
        GracePeriod(seconds: Int64(gcGraceSeconds), floorMicroseconds: graceFloorMicroseconds)
    }

    /// Returns the second before which tombstones have outlived the current grace period.
    ///
    /// Hot: runs once per read, so it does not look up the floor.
    @inlinable @inline(__always)
    package func graceStart(at now: Int64) -> Int64 { GracePeriod(seconds: Int64(gcGraceSeconds)).start(at: now) }

    /// Tombstones from before this time outlived a former, shorter grace period; `.min` if there was none.
    package var graceFloorMicroseconds: Int64 {
        guard let bytes = extensions[TableOptions.graceFloorName] else { return .min }
        var reader = ByteReader(bytes.span.bytes)
        return (try? reader.readInt64()) ?? .min
    }

    package var purgesImmediately: Bool { tombstoneGC["mode"] == "immediate" }

    /// Records the grace period that these options replace, if it was shorter. The mode `immediate` had none.
    package mutating func noteFormerGrace(of former: TableOptions, atMicroseconds now: Int64) {
        let seconds: Int32 = former.purgesImmediately && !purgesImmediately ? 0 : former.gcGraceSeconds
        guard seconds < gcGraceSeconds else { return }
        var writer = ByteWriter(capacity: 8)
        writer.write(max(graceFloorMicroseconds, now &- Int64(seconds) &* 1_000_000))
        extensions[TableOptions.graceFloorName] = writer.array()
    }
}
