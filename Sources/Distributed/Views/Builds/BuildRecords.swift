import Cluster
import Environment
import Logging
import Primitives

/// Records the progress of this node's builds on its disk and in `system_distributed.view_build_status`.
///
/// Confined to loop 0; `Sendable` is unchecked for that reason.
final class BuildRecords: @unchecked Sendable {
    private let registry: ViewRegistry
    private let record: DurableRecord
    private let gate: SerialGate = SerialGate()
    private var saved: [BuildProgress] = []
    private var hasSaveFailed: Bool = false
    /// Dropped views whose status rows are still to be deleted.
    private var dropped: [BuildProgress] = []
    private var published: [UUID: String] = [:]
    var writeStatus: NodeViews.StatusWriter?

    private static let magic: UInt32 = 0x4D4C_5642

    init(_ registry: ViewRegistry, directory: String) {
        self.registry = registry
        record = DurableRecord(
            disk: registry.host.disk, directory: directory, name: "view-builds", magic: BuildRecords.magic)
    }

    var isEmpty: Bool { saved.isEmpty && dropped.isEmpty }
    var hasDropped: Bool { !dropped.isEmpty }

    func isPublished(_ build: BuildProgress) -> Bool { published[build.id] == build.status }

    /// Restores the progress of the registry's entries from before the last restart.
    func load() async {
        do {
            let payload: [UInt8] = try await record.load() ?? []
            var reader: ByteReader = ByteReader(payload.span.bytes)
            while !reader.isAtEnd { saved.append(try BuildProgress(from: &reader)) }
        } catch {
            registry.log.warning(
                "Cannot read the progress of view builds; building again", metadata: ["reason": "\(error)"])
        }
        for progress in saved {
            if let entry = registry.entries.first(where: { progress.belongs(to: $0.projection.view) }) {
                entry.build = progress
            } else {
                drop(progress)
            }
        }
    }

    func drop(_ progress: BuildProgress) { dropped.append(progress) }

    /// Stores what has changed. Once the registry is stopped, only the final call does.
    func save(isFinal: Bool = false) async {
        await gate.enter()
        defer { gate.leave() }
        let current: [BuildProgress] = registry.entries.map(\.build) + dropped
        guard current != saved, isFinal || !registry.isStopped else { return }
        var writer: ByteWriter = ByteWriter()
        for progress in current { progress.write(to: &writer) }
        do {
            try await record.store(writer.array())
            (saved, hasSaveFailed) = (current, false)
        } catch {
            if hasSaveFailed { return }
            hasSaveFailed = true
            registry.log.warning("Cannot store the progress of view builds; retrying", metadata: ["reason": "\(error)"])
        }
    }

    /// Writes the changed status rows in the background. The next call retries those that fail.
    func publish() {
        guard let writeStatus, !dropped.isEmpty || unpublished != nil else { return }
        registry.tasks.start("publish view builds") { [self] in
            do {
                while !registry.isStopped, try await publishNext(writeStatus) {}
            } catch {
                registry.log.debug(
                    "Cannot write the status of a view build; retrying", metadata: ["reason": "\(error)"])
            }
        }
    }

    private var unpublished: BuildProgress? { registry.entries.first { !isPublished($0.build) }?.build }

    private func publishNext(_ write: NodeViews.StatusWriter) async throws -> Bool {
        if let droppedBuild = dropped.first {
            // A new view of the same name overwrites the row, which a deletion with the same timestamp would prevent.
            if !registry.entries.contains(where: {
                ($0.build.keyspace, $0.build.name) == (droppedBuild.keyspace, droppedBuild.name)
            }) {
                try await write(droppedBuild.keyspace, droppedBuild.name, nil)
            }
            published[dropped.removeFirst().id] = nil
            return true
        }
        guard let build = unpublished else { return false }
        try await write(build.keyspace, build.name, build.status)
        published[build.id] = build.status
        return true
    }
}
