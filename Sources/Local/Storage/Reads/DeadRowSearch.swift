import DataModel
import Environment
import Primitives

/// Scans in the background for the extent of the dead rows around a position, so that reads can skip them.
extension TableStore {
    private static let stepsPerYield = 128
    /// A scan that was interrupted by writes continues only if it had taken this many steps.
    private static var worthwhileStepCount: Int { internalLimit(64, small: 2) }

    /// Starts scanning around the recorded positions, unless a scan is already running.
    func searchDeadRows() {
        guard !dead.isSearching, shard.isOpen, !shard.isClosed else { return }
        dead.beginSearch()
        shard.maintenance.tasks.start("find dead rows", key: "\(id)", on: shard.loop) { [self] in
            while let scanOrigin = dead.nextOrigin() {
                do throws(StorageError) {
                    for isReversed in [false, true] {
                        var next: [UInt8]? = scanOrigin.clustering
                        while let origin = next {
                            next = try await search(TombstoneScan(scanOrigin, from: origin, isReversed: isReversed))
                        }
                    }
                } catch {
                    // Reads of this range will report the error.
                }
                dead.finishScan(of: scanOrigin.token)
            }
        }
    }

    /// Scans dead rows until it reaches live data. Returns where to resume with a new cursor, if that is worthwhile.
    private func search(_ scan: TombstoneScan) async throws(StorageError) -> [UInt8]? {
        dead.watch(for: scan)
        defer { dead.watch(for: nil) }
        let now: Int64 = shard.host.time.wallSeconds
        let cursor: ReadCursor = unmeteredCursor(
            ReadCommand(
                partitions: .one(token: scan.token, key: scan.key), slices: [scan.slice], isReversed: scan.isReversed),
            selecting: hasLargeRows ? livenessSelection(at: now) : nil)
        var scratch = ByteWriter(capacity: 256)
        var stepCount = 0
        while true {
            stepCount += 1
            if stepCount % TableStore.stepsPerYield == 0 { await Task.yield() }
            if scan.isInvalidated || shard.isClosed { return nil }
            switch try cursor.step() {
            case .partition: continue
            case .blocked:
                try await cursor.load()
                continue
            case .end:
                publish(scan)
                return nil
            case .row: break
            }
            if scan.isFenced(cursor.clustering) {
                publish(scan)
                return stepCount < TableStore.worthwhileStepCount ? nil : scan.origin
            }
            if let skippedRows = cursor.skipDeadRows(at: now) {
                publish(scan, upTo: skippedRows.near)
                scan.skip(to: skippedRows.bound)
                continue
            }
            guard let hashes = try DeadRowHashes(cursor, now: now, scratch: &scratch) else {
                publish(scan)
                return nil
            }
            // The boundary is after the row.
            if hashes.sum.isEdge, scan.isReversed { publish(scan) }
            scan.addRow(cursor.clustering, hashes)
            if hashes.sum.isEdge, !scan.isReversed { publish(scan) }
        }
    }

    /// Selects no value. A dead row still has all its tombstones, because only a live cell or a covering tombstone leaves a gap open.
    private func livenessSelection(at now: Int64) -> CellSelection {
        CellSelection(definition.regulars.map { CellSelection.Column(id: $0.id, part: .nothing) }, nowSeconds: now)
    }

    /// Publishes the rows that a scan has passed since the last call, so that reads can skip them.
    private func publish(_ scan: TombstoneScan, upTo edge: [UInt8]? = nil) {
        let rowCount: Int = scan.rowCount
        guard let deadRange = scan.finishRange(upTo: edge, position: shard.lastLogged) else { return }
        dead.add(deadRange, scan.token, scan.key, rowCount: rowCount)
    }
}
