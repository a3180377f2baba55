import Cluster
import DataModel
import Environment
import Primitives
import Storage
import Synchronization

/// Refuses a pull whose tables together cannot fit, before it stores any of them.
///
/// It also decides whether there is room for entire SSTables. Each table is checked again when its turn comes, but by
/// then the earlier ones would have filled the disk.
final class PullSpaceCheck: Sendable {
    private struct Estimate {
        let pull: UUID
        let size: CaptureSize
        let endNanoseconds: UInt64
    }

    /// For how long the retries of a refused pull reuse its estimate, which flushes every table on both nodes.
    private static let estimateNanoseconds: UInt64 = 30_000_000_000
    /// Covers the writes since a node last gossiped its load.
    private static let loadMarginByteCount: Int = 1 << 30

    private let engine: StorageEngine
    private let time: any TimeSource
    private let load: @Sendable (NodeID) async -> Int?
    private let refused: Mutex<Estimate?> = Mutex(nil)

    init(
        _ engine: StorageEngine, time: any TimeSource,
        load: @escaping @Sendable (NodeID) async -> Int?
    ) {
        (self.engine, self.time, self.load) = (engine, time, load)
    }

    /// - Parameters:
    ///   - units: each table of each part, with its first source.
    ///   - measure: returns the size of what a unit copies.
    /// - Throws: `StreamFailure`.
    func run(
        _ control: PullControl, _ units: [FetchedUnit], mustMeasure: Bool, name: (NodeID) -> String,
        measure: (FetchedUnit) async throws -> CaptureSize
    ) async throws {
        let (pull, sources): (UUID, [NodeID]) = (control.id, Set(units.map(\.source)).sorted())
        if !mustMeasure { guard units.count > 1, try await mayNotFit(from: sources) else { return } }
        let now: UInt64 = time.monotonicNanoseconds
        let known: Estimate? = refused.withLock { $0 }.flatMap { $0.pull == pull && now < $0.endNanoseconds ? $0 : nil }
        let size: CaptureSize = if let known { known.size } else { await sum(of: units, measure) }
        let needed: Int = TransferPlan.lowEstimate(of: size)
        let free: Int = try await availableByteCount(expectedByteCount: size.mergedByteCount)
        let end: UInt64 = known?.endNanoseconds ?? time.monotonicNanoseconds + PullSpaceCheck.estimateNanoseconds
        refused.withLock { $0 = needed <= free ? nil : Estimate(pull: pull, size: size, endNanoseconds: end) }
        if TransferPlan.spaceForFiles(size.storedByteCount, of: size) > free { control.noteShortOfSpace() }
        if needed <= free, mustMeasure, known != nil { _ = await sum(of: units, measure) }
        if needed <= free { return }
        throw StreamFailure.noSpace(
            peer: sources.map(name).joined(separator: ", "), table: "all tables", neededByteCount: needed,
            freeByteCount: free)
    }

    /// False if there is room for all that the sources have.
    private func mayNotFit(from sources: [NodeID]) async throws -> Bool {
        var left: Int = try await availableByteCount(expectedByteCount: 0)
        for source in sources {
            guard left >= 0, let byteCount = await load(source) else { return true }
            left -= max(0, byteCount)
        }
        return left < PullSpaceCheck.loadMarginByteCount
    }

    private func sum(of units: [FetchedUnit], _ measure: (FetchedUnit) async throws -> CaptureSize) async -> CaptureSize
    {
        var (total, failed): (CaptureSize, Set<NodeID>) = (CaptureSize(), [])
        for unit in units where !failed.contains(unit.source) {
            do {
                let size: CaptureSize = try await measure(unit)
                total.storedByteCount = min(StreamMessages.sizeLimit, total.storedByteCount + size.storedByteCount)
                total.mergedByteCount = min(StreamMessages.sizeLimit, total.mergedByteCount + size.mergedByteCount)
            } catch {
                // The pull meets the same failure or cancellation, and reports it.
                failed.insert(unit.source)
            }
        }
        return total
    }

    private func availableByteCount(expectedByteCount: Int) async throws -> Int {
        do throws(StorageError) {
            return max(0, try await engine.shards[0].balance(toGrowBy: expectedByteCount).growthByteCount)
        } catch { throw StreamFailure.storage(error) }
    }
}
