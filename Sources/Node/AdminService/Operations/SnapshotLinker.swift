import AdminProtocol
import DataModel
import Environment
import NodeCore
import Primitives
import Query
import SSTableTools

/// Runs the changes to a node's `SnapshotLinks` one at a time, with its current settings. Used on loop 0 only.
struct SnapshotLinker: Sendable {
    private let links: SnapshotLinks
    private let settings: LiveSettings
    private let time: any TimeSource
    private let gate: SerialGate = SerialGate()

    private static let pathSettings: [SettingKey<String>] = [.commitlogDirectory, .hintsDirectory, .auditLogsDir]

    init(_ settings: LiveSettings, on host: Host) {
        self.links = SnapshotLinks(in: settings.current.dataDirectory, on: host.disk)
        self.settings = settings
        self.time = host.time
    }

    func add(_ tables: [TableDefinition], ofSnapshot name: String, incomplete: Set<UUID>) async throws {
        await gate.enter()
        defer { gate.leave() }
        let paths: [String] = SnapshotLinker.pathSettings.map { settings.current[$0] }
        let linksPerSecond: Int = settings.current[.snapshotLinksPerSecond]
        do {
            try await links.add(tables, ofSnapshot: name, incomplete: incomplete, configuredPaths: paths) {
                if linksPerSecond > 0 { try await time.sleep(for: .seconds(1) / linksPerSecond) }
            }
        } catch let stop as CancellationError {
            throw stop
        } catch {
            throw AdminFailure.unavailable(
                "Clear the snapshot \(name) and take it again: it could not be linked in Cassandra's directory layout. "
                    + StorageFailure.message(error))
        }
    }

    func prune() async throws {
        await gate.enter()
        defer { gate.leave() }
        try await links.prune()
    }
}
