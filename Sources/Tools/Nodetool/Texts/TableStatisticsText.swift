import AdminProtocol
import DataModel

/// Selects and orders the tables that `tablestats` shows.
struct TableSelection {
    private let key: String?
    private let limit: Int?

    init(sorting key: String?, top: String?) throws(AdminClientError) {
        self.key = key
        guard let top else {
            limit = nil
            return
        }
        guard let number = Int(top), number > 0 else { throw .invalid("argument for top must be a positive integer.") }
        guard key != nil else { throw .invalid("cannot filter top tables without specifying sort key.") }
        limit = number
    }

    var isSorted: Bool { key != nil }

    /// Returns the response with `tables_sorted` if a sort key is set.
    func applied(to json: JSONValue) throws(AdminClientError) -> JSONValue {
        guard let key else { return json }
        var tables: [(name: String, tableName: String, metrics: JSONValue)] = []
        for keyspace in json.members {
            for table in keyspace.value["tables"].members {
                tables.append(("\(keyspace.name).\(table.name)", table.name, table.value))
            }
        }
        if let first = tables.first, key != "full_table_name", key != "table_name" {
            guard first.metrics.members.contains(where: { $0.name == key }) else {
                throw .invalid(
                    "argument for sort must be one of: full_table_name, table_name, "
                        + first.metrics.members.map(\.name).joined(separator: ", "))
            }
        }
        tables.sort { left, right in
            if key == "table_name", left.tableName != right.tableName { return left.tableName < right.tableName }
            if key == "full_table_name" || key == "table_name" { return left.name < right.name }
            let a: Double = left.metrics[key].decimalValue
            let b: Double = right.metrics[key].decimalValue
            return a != b ? a > b : left.name < right.name
        }
        let shown = tables.prefix(limit ?? tables.count).map { JSONValue.Member(name: $0.name, value: $0.metrics) }
        return .record([
            "total_number_of_tables": json["total_number_of_tables"], "tables_sorted": .object(shown),
        ])
    }
}

/// Formats the output of `tablestats` as Cassandra does, because scripts parse it.
enum TableStatisticsText {
    private enum Format {
        case count, bytes, milliseconds, ratio, decimal
    }

    private static let metrics: [(label: String, key: String, format: Format)] = [
        ("SSTable count", "sstable_count", .count),
        ("Max SSTable size", "max_sstable_size", .bytes),
        ("Space used (live)", "space_used_live", .bytes),
        ("Space used (total)", "space_used_total", .bytes),
        ("Space used by snapshots (total)", "space_used_by_snapshots_total", .bytes),
        ("Off heap memory used (total)", "off_heap_memory_used_total", .bytes),
        ("SSTable Compression Ratio", "sstable_compression_ratio", .ratio),
        ("Number of partitions (estimate)", "number_of_partitions_estimate", .count),
        ("Memtable cell count", "memtable_cell_count", .count),
        ("Memtable data size", "memtable_data_size", .bytes),
        ("Memtable switch count", "memtable_switch_count", .count),
        ("Speculative retries", "speculative_retries", .count),
        ("Local read count", "local_read_count", .count),
        ("Local read latency", "local_read_latency_ms", .milliseconds),
        ("Local write count", "local_write_count", .count),
        ("Local write latency", "local_write_latency_ms", .milliseconds),
        ("Local read/write ratio", "local_read_write_ratio", .ratio),
        ("Pending flushes", "pending_flushes", .count),
        ("Pending compactions", "pending_compactions", .count),
        ("Percent repaired", "percent_repaired", .count),
        ("Bloom filter false positives", "bloom_filter_false_positives", .count),
        ("Bloom filter false ratio", "bloom_filter_false_ratio", .ratio),
        ("Bloom filter space used", "bloom_filter_space_used", .bytes),
        ("Bloom filter and index memory used", "file_memory_used", .bytes),
        ("Compacted partition minimum bytes", "compacted_partition_minimum_bytes", .bytes),
        ("Compacted partition maximum bytes", "compacted_partition_maximum_bytes", .bytes),
        ("Compacted partition mean bytes", "compacted_partition_mean_bytes", .bytes),
        ("Average live cells per slice (since start)", "average_live_cells_per_slice", .decimal),
        ("Maximum live cells per slice (since start)", "maximum_live_cells_per_slice", .count),
        ("Average tombstones per slice (since start)", "average_tombstones_per_slice", .decimal),
        ("Maximum tombstones per slice (since start)", "maximum_tombstones_per_slice", .count),
        ("Droppable tombstone ratio", "droppable_tombstone_ratio", .ratio),
        ("Write amplification (since start)", "write_amplification", .decimal),
        ("Space reclaimable (estimate)", "space_reclaimable_estimate", .bytes),
    ]

    static func text(_ json: JSONValue, isHuman: Bool, _ selection: TableSelection) -> String {
        var text = "Total number of tables: \(json["total_number_of_tables"].plainText)\n----------------\n"
        if selection.isSorted {
            for table in json["tables_sorted"].members {
                text += "\tTable: \(table.name)\n" + lines(table.value, isHuman, margin: "\t") + "\n"
            }
            return text + "----------------\n"
        }
        for keyspace in json.members where keyspace.name != "total_number_of_tables" {
            let value: JSONValue = keyspace.value
            text += "Keyspace: \(keyspace.name)\n"
            text += "\tRead Count: \(value["read_count"].plainText)\n"
            text += "\tRead Latency: \(milliseconds(value["read_latency_ms"])) ms\n"
            text += "\tWrite Count: \(value["write_count"].plainText)\n"
            text += "\tWrite Latency: \(milliseconds(value["write_latency_ms"])) ms\n"
            text += "\tPending Flushes: \(value["pending_flushes"].plainText)\n"
            for table in value["tables"].members {
                text += "\t\tTable: \(table.name)\n" + lines(table.value, isHuman, margin: "\t\t") + "\n"
            }
            text += "----------------\n"
        }
        return text
    }

    private static func lines(_ table: JSONValue, _ isHuman: Bool, margin: String) -> String {
        metrics.map { metric in
            let value: JSONValue = table[metric.key]
            let shown: String
            switch metric.format {
            case .count: shown = value.plainText
            case .bytes: shown = isHuman ? NumberText.byteCount(value.integerValue) : value.plainText
            case .milliseconds: shown = milliseconds(value) + " ms"
            case .ratio: shown = NumberText.decimal(value.decimalValue, places: 5)
            case .decimal: shown = value == .null ? "NaN" : NumberText.decimal(value.decimalValue, places: 3)
            }
            return "\(margin)\(metric.label): \(shown)\n"
        }.joined() + largestPartitions(table["top_size_partitions"].members, isHuman, margin: margin)
    }

    private static func largestPartitions(_ top: [JSONValue.Member], _ isHuman: Bool, margin: String) -> String {
        let lines: [String] = top.map { partition in
            let size: String = isHuman ? NumberText.byteCount(partition.value.integerValue) : partition.value.plainText
            return "\(margin)  \(DoctorText.printable(partition.name)): \(size)\n"
        }
        return top.isEmpty ? "" : "\(margin)Top partitions by size:\n" + lines.joined()
    }

    /// A latency without samples is shown as NaN.
    private static func milliseconds(_ value: JSONValue) -> String {
        value == .null ? "NaN" : NumberText.decimal(value.decimalValue, places: 3)
    }
}
