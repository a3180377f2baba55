import AntiEntropy
import Cluster
import Coordination
import DataModel
import Environment
import Logging
import Primitives
import Query
import Storage
import Synchronization

/// Brings back from the other replicas what damaged files have lost, while all of them are up: together they have every
/// write that was acknowledged at a level of more than one replica.
final class DamageMender: Sendable {
    struct Parts: Sendable {
        let host: Host
        let local: NodeID
        let engine: StorageEngine
        let receiver: StreamReceiver
        let repair: NodeRepair
        let liveness: Liveness
        let log: Logger
    }

    /// Why nothing can be fetched now.
    private enum Obstacle: Error, CustomStringConvertible {
        /// There is no other replica.
        case onlyCopy
        case down([NodeID])

        var description: String {
            switch self {
            case .onlyCopy: "there is no other replica"
            case .down(let nodes): "replicas are down: \(nodes.map(\.description).joined(separator: ", "))"
            }
        }
    }

    private static let pause: Duration = .seconds(10)

    private struct State {
        /// By the path of the file.
        var works: [String: any BackgroundWork] = [:]
        /// The files that an attempt is under way for.
        var present: Set<String> = []
    }

    private let parts: Parts
    private let state = Mutex(State())

    init(_ parts: Parts) {
        self.parts = parts
    }

    /// Begins to mend a file, unless that is under way; returns at once.
    func begin(_ file: SetAsideFile) {
        state.withLock { state in
            guard state.works[file.path] == nil else { return }
            state.works[file.path] = parts.host.background.run("mend a file", on: parts.host.loops[0]) { [self] in
                await mend(file)
                self.state.withLock { $0.works[file.path] = nil }
            }
        }
    }

    func stop() async {
        let running: [any BackgroundWork] = state.withLock { $0.works.sorted { $0.key < $1.key }.map(\.value) }
        for work in running { work.cancel() }
        for work in running { await work.wait() }
    }

    /// Tries once to mend a file, for an operator who waits.
    func mendNow(_ file: SetAsideFile) async -> LossFate {
        do {
            return try await attempt(file) ?? .waits("it is being mended")
        } catch Obstacle.onlyCopy {
            return .lost
        } catch {
            return .waits(StorageFailure.words(error))
        }
    }

    private func mend(_ file: SetAsideFile) async {
        let metadata: Logger.Metadata = ["sstable.path": "\(file.path)", "table.name": "\(file.name)"]
        while !Task.isCancelled {
            do {
                if try await attempt(file) != nil { return }
            } catch Obstacle.onlyCopy {
                parts.log.error(
                    "A damaged file held the only copy of some rows; nodetool scrub saves what can be read of it",
                    metadata: metadata)
                return
            } catch {
                parts.log.info(
                    "What a damaged file has lost cannot be fetched yet",
                    metadata: metadata.merging(["reason": "\(StorageFailure.words(error))"]) { $1 })
            }
            do { try await parts.host.time.sleep(for: DamageMender.pause) } catch { return }
        }
    }

    /// Puts what others have in the place of what a file has lost; nil when somebody else is about it.
    private func attempt(_ file: SetAsideFile) async throws -> LossFate? {
        guard state.withLock({ $0.present.insert(file.path).inserted }) else { return nil }
        defer { state.withLock { _ = $0.present.remove(file.path) } }
        let metadata: Logger.Metadata = ["sstable.path": "\(file.path)", "table.name": "\(file.name)"]
        if SystemTables.isOwn(file.table) {
            // The node works without it, and would wait for ever for what nobody has.
            try await parts.engine.giveUp(file)
            parts.log.warning(
                "Some of what the node had noted for itself was damaged and is gone; the rest is in a new file",
                metadata: metadata)
            return .lost
        }
        // What stands in the way now need not be prepared for.
        if let lost = file.lost { _ = try plan(file.table, lost) }
        let fetched = Mutex<(lost: TokenRanges, obstacle: (any Error)?)>((TokenRanges.none, nil))
        do {
            try await parts.engine.mend(file) { [self] (lost, _) throws(StorageError) in
                fetched.withLock { $0.lost = lost }
                do {
                    try await fetch(try plan(file.table, lost), includesPaxos: file.table == SystemTables.paxos.id)
                } catch {
                    fetched.withLock { $0.obstacle = error }
                    throw .cancelled
                }
                return HealingProof()
            }
        } catch {
            throw fetched.withLock { $0.obstacle } ?? error
        }
        // Whatever else differs there is found soon.
        let lost: TokenRanges = fetched.withLock { $0.lost }
        for tokens in lost.runs { parts.repair.missed.note(file.table, tokens.lowerBound) }
        parts.log.notice("What a damaged file had lost is here again, from other replicas", metadata: metadata)
        return .mended
    }

    // MARK: Sources

    /// From whom what is fetched.
    private func plan(_ table: UUID, _ lost: TokenRanges) throws -> [StreamReceiver.Part] {
        if lost.isEmpty { return [] }
        guard let topology = parts.repair.topology() else { throw Obstacle.onlyCopy }
        let tables: [RepairTable] = parts.repair.tables()
        if table == SystemTables.paxos.id {
            // What was promised and accepted for keys of any keyspace, by whoever else may have been asked.
            var result: [StreamReceiver.Part] = []
            var known: Set<[String: String]> = []
            for replication in tables.map(\.replication) where known.insert(replication).inserted {
                do {
                    result += try sources(of: [], lost, topology.placement(for: replication))
                } catch Obstacle.onlyCopy {
                    // Nobody else was asked for keys of these keyspaces.
                }
            }
            return result
        }
        guard let definition = tables.first(where: { $0.id == table }) else { throw Obstacle.onlyCopy }
        return try sources(of: [table], lost, topology.placement(for: definition.replication))
    }

    private func sources(
        of tables: [UUID], _ lost: TokenRanges, _ placement: Placement
    ) throws -> [StreamReceiver.Part] {
        var result: [StreamReceiver.Part] = []
        for placed in placement.ranges {
            let ranges: [RingRange] = DamageMender.common(placed.range, lost)
            let replicas: [NodeID] = placed.replicas.natural
            guard !ranges.isEmpty, replicas.contains(parts.local) else { continue }
            let others: [NodeID] = replicas.filter { $0 != parts.local }
            if others.isEmpty { throw Obstacle.onlyCopy }
            let down: [NodeID] = others.filter { !parts.liveness.isAlive($0) }
            if !down.isEmpty { throw Obstacle.down(down) }
            result.append(StreamReceiver.Part(tables: tables, ranges: ranges, sources: others))
        }
        return result
    }

    private static func common(_ range: RingRange, _ lost: TokenRanges) -> [RingRange] {
        TokenRanges([range]).runs.flatMap { lost.clamped(to: $0).runs }.map { run in
            // No key has the smallest token.
            let first: UInt64 = max(run.lowerBound.ordinal, 1)
            return RingRange(after: Token(ordinal: first - 1), through: run.upperBound)
        }
    }

    private func fetch(_ sources: [StreamReceiver.Part], includesPaxos: Bool) async throws {
        if sources.isEmpty { return }
        let id: UUID = .version4(high: parts.host.entropy.next(), low: parts.host.entropy.next())
        try await parts.receiver.pull(
            StreamReceiver.Pull(id: id, title: "Mending", parts: sources, includesPaxos: includesPaxos)
        ) { _, _ in }
    }
}
