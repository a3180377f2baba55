import DataModel
import Environment
import NodeCore
import NodeMetrics
import Storage

extension MetricsRoutes {
    func writeStorage(_ writer: inout MetricsWriter, _ services: any MetricsServices) async {
        let health: StorageHealth = services.engine.health
        writer.family(
            "martlet_storage_problems_total", .counter, "Problems in background storage tasks.")
        for kind in StorageEvent.Kind.allCases {
            writer.sample(MetricsWriter.Labels(["kind": kind.rawValue]), health.count(of: kind))
        }
        writer.family("martlet_storage_refuses_writes", .gauge, "1 while the node rejects writes.")
        writer.sample(.none, health.writeRejection == nil ? 0 : 1)
        writer.family("martlet_storage_damaged_files", .gauge, "Corrupt SSTables in quarantine.")
        let corruptFiles: [QuarantinedSSTable] = health.quarantinedSSTables
        if corruptFiles.isEmpty { writer.sample(.none, 0) }
        for file in corruptFiles { writer.sample(MetricsWriter.Labels(["table": file.name, "file": file.path]), 1) }
        writer.family(
            "martlet_storage_incomplete_ranges", .gauge, "Token ranges in which this node has lost data of a table.")
        let incomplete: [String: [QuarantinedSSTable]] = Dictionary(
            grouping: corruptFiles.filter { !$0.incompleteRanges.isEmpty }, by: \.name)
        if incomplete.isEmpty { writer.sample(.none, 0) }
        for (name, files) in incomplete.sorted(by: { $0.key < $1.key }) {
            writer.sample(
                MetricsWriter.Labels(["table": name]), TokenRanges(files.flatMap(\.incompleteRanges.runs)).runs.count)
        }
        writer.family("martlet_storage_mended_files_total", .counter, "Corrupt SSTables that were repaired.")
        writer.sample(.none, health.healedCount)
        // Omit the sample while the engine is closing.
        if let scrubProgress = try? await services.engine.scrubProgress() {
            writer.family(
                "martlet_storage_verify_bytes", .gauge,
                "SSTable bytes read and remaining in the current background verification pass.")
            writer.sample(MetricsWriter.Labels(["state": "read"]), scrubProgress.doneByteCount)
            writer.sample(
                MetricsWriter.Labels(["state": "left"]), scrubProgress.byteCount - scrubProgress.doneByteCount)
        }
        writer.family("martlet_disk_free_bytes", .gauge, "Free disk space.")
        let storage: StorageOptions = services.configuration.storage
        let folders: [(name: String, path: String)] = [
            ("data", storage.dataDirectory), ("commitlog", storage.commitLogDirectory),
        ]
        for folder in folders {
            // Omit the sample if the disk cannot report its free space.
            guard let free = try? await services.host.disk.freeByteCount(folder.path) else { continue }
            writer.sample(MetricsWriter.Labels(["folder": folder.name]), free)
        }
    }
}
