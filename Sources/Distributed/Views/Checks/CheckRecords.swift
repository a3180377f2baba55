import Cluster
import Coordination
import DataModel
import Environment
import Logging
import Primitives

/// Keeps the token ranges in doubt across restarts. Confined to loop 0; `Sendable` is unchecked for that reason.
final class CheckRecords: @unchecked Sendable {
    var syncsEveryWrite: Bool = true
    private let registry: ViewRegistry
    private let record: DurableRecord
    private let gate: SerialGate = SerialGate()
    private var saved: [UInt8] = []
    private var hasSaveFailed: Bool = false

    private static let magic: UInt32 = 0x4D4C_5643

    init(_ registry: ViewRegistry, directory: String) {
        self.registry = registry
        record = DurableRecord(
            disk: registry.host.disk, directory: directory, name: "view-checks", magic: CheckRecords.magic)
    }

    func load() async {
        do {
            saved = try await record.load() ?? []
            try restore(saved)
        } catch {
            registry.log.warning(
                "Cannot read the progress of view checks; checking again", metadata: ["reason": "\(error)"])
            for entry in registry.entries {
                registry.doubt(entry, CheckPass.both, .all, "the progress of checks was lost")
            }
        }
        for entry in registry.entries where entry.basis == nil {
            registry.doubt(entry, CheckPass.both, registry.ownedTokens(entry), "the node has started")
        }
    }

    private func restore(_ payload: [UInt8]) throws(DecodingError) {
        var outer: ByteReader = ByteReader(payload.span.bytes)
        while !outer.isAtEnd {
            let (id, incarnation, bytes): (UUID, UInt64, [UInt8]) = (
                try outer.readIdentifier(), try outer.readUInt64(), try outer.readSized()
            )
            guard let entry = registry.entries.first(where: { $0.id == id && $0.build.incarnation == incarnation })
            else { continue }
            var reader: ByteReader = ByteReader(bytes.span.bytes)
            entry.basis = try CheckBasis(from: &reader)
            try entry.checks.restore(from: &reader, at: registry.instant())
            if try reader.readFlag() { registry.doubt(entry, CheckPass.both, .all, "a crash may have lost writes") }
        }
    }

    /// Returns whether the current doubts are stored. Once the registry is stopped, only the final call stores them.
    @discardableResult
    func save(isFinal: Bool = false) async -> Bool {
        await gate.enter()
        defer { gate.leave() }
        guard isFinal || !registry.isStopped else { return false }
        let payload: [UInt8] = payload(isFinal: isFinal)
        do {
            if payload != saved { try await record.store(payload) }
            (saved, hasSaveFailed) = (payload, false)
        } catch {
            if exchange(&hasSaveFailed, with: true) { return false }
            registry.log.warning("Cannot store the progress of view checks; retrying", metadata: ["reason": "\(error)"])
        }
        return !hasSaveFailed
    }

    private func payload(isFinal: Bool) -> [UInt8] {
        var outer: ByteWriter = ByteWriter()
        for entry in registry.entries {
            guard let basis = entry.basis else { continue }
            let isLogged: Bool = registry.metadata?.schema.keyspace(entry.build.keyspace)?.durableWrites == true
            var writer: ByteWriter = ByteWriter()
            basis.write(to: &writer)
            entry.checks.write(to: &writer)
            writer.writeFlag(!isFinal && !(isLogged && syncsEveryWrite))
            outer.writeIdentifier(entry.id)
            outer.write(entry.build.incarnation)
            outer.writeSized(writer.array())
        }
        return outer.array()
    }
}
