import AdminProtocol
import DataModel
import Driver
import Environment
import SimulatedHost
import Simulation

/// The entries that a node has written, in the order of its files.
enum AuditTrail {
    static let directory = "/data/audit"

    static func entries(of node: SimulatedNode) async throws -> [JSONValue] {
        try await entries(on: node.machine.host.disk)
    }

    static func entries(on disk: any Disk) async throws -> [JSONValue] {
        var entries: [JSONValue] = []
        for name in try await disk.list(directory) {
            let file: any DiskFile = try await disk.open(directory + "/" + name, .read)
            let text = String(decoding: try await file.read(file.byteCount, at: 0), as: UTF8.self)
            await file.close()
            for line in text.split(separator: "\n") { entries.append(try JSONValue(parsing: String(line))) }
        }
        return entries
    }

    /// `TYPE keyspace.scope` of each entry.
    static func summary(_ entries: [JSONValue]) -> [String] {
        entries.map { entry in
            let names: [String] = ["keyspace", "scope"].map { entry[$0].plainText }.filter { !$0.isEmpty }
            return ([entry["type"].plainText] + (names.isEmpty ? [] : [names.joined(separator: ".")]))
                .joined(separator: " ")
        }
    }
}
