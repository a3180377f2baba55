/// The file name of one SSTable component, such as `nb-12-big-Data.db`.
///
///     version (2 letters) - ID (a number or a UUID-based ID) - format (big or bti) - component
package struct CassandraFileName: Hashable, Sendable {
    package let version: String
    package let id: String
    package let format: String
    package let component: String

    package static let data = "Data.db"

    /// Returns nil if `name` is not the name of an SSTable component.
    package init?(_ name: String) {
        let parts: [Substring] = name.split(separator: "-", maxSplits: 3, omittingEmptySubsequences: false)
        guard parts.count == 4, parts[0].utf8.count == 2, !parts[1].isEmpty, ["big", "bti"].contains(parts[2]),
            parts[0].utf8.allSatisfy({ $0 >= UInt8(ascii: "a") && $0 <= UInt8(ascii: "z") }), !parts[3].isEmpty
        else { return nil }
        self.version = String(parts[0])
        self.id = String(parts[1])
        self.format = String(parts[2])
        self.component = String(parts[3])
    }

    /// Returns the name of another component of the same SSTable.
    package func sibling(_ component: String) -> String { "\(version)-\(id)-\(format)-\(component)" }

    package var isData: Bool { component == CassandraFileName.data }

    /// Whether this is a table's data file as Cassandra 2.1 and earlier name it: `shop-orders-ka-12-Data.db`.
    ///
    /// Cassandra 3 keeps such files until they are compacted. The names of temporary files have one more part, and
    /// those of indexes contain a dot.
    package static func isLegacyData(_ name: String) -> Bool {
        let parts: [Substring] = name.split(separator: "-")
        return parts.count == 5 && !parts[1].contains(".") && parts[2].utf8.count == 2 && Int(parts[3]) != nil
            && parts[4] == data
    }

    /// The encoding that the version implies, or nil for an unsupported version.
    var encoding: CassandraFormat? {
        switch (version, format) {
        case ("ma"..."me", "big"): CassandraFormat(hasUnsignedSeconds: false, isCassandra3: true)
        case ("na", "big"), ("nb", "big"): CassandraFormat(hasUnsignedSeconds: false)
        case ("oa", "big"), ("da", "bti"): CassandraFormat(hasUnsignedSeconds: true)
        default: nil
        }
    }
}

/// The differences between Cassandra's SSTable versions that matter to the reader.
struct CassandraFormat: Sendable {
    /// Since `oa`, deletion times are unsigned, and a partition without a tombstone encodes that in one byte.
    let hasUnsignedSeconds: Bool
    /// `ma` to `me`. They differ from each other only in statistics that are not read here (`BigFormat` in Cassandra).
    var isCassandra3: Bool = false

    var hasStatisticsChecksums: Bool { !isCassandra3 }
    /// Whether chunks that compress poorly may be stored uncompressed.
    var hasMaximumCompressedLength: Bool { !isCassandra3 }

    /// Decodes a 32-bit deletion or expiration time. Returns `.max` for never.
    func seconds(_ stored: UInt32) -> Int64 {
        if hasUnsignedSeconds { return stored == .max ? .max : Int64(stored) }
        return stored == UInt32(Int32.max) ? .max : Int64(Int32(bitPattern: stored))
    }
}

/// The parts of a table directory's path: `…/KEYSPACE/TABLE-ID`, followed by `/snapshots/NAME` for a snapshot.
package struct CassandraFolderName: Equatable, Sendable {
    package let keyspace: String?
    package let table: String
    /// The table ID in hexadecimal.
    package let id: String

    /// Returns nil if no path component matches `TABLE-ID`.
    package init?(_ path: String) {
        let parts: [Substring] = path.split(separator: "/")
        for index in parts.indices.reversed() {
            guard let dash = parts[index].lastIndex(of: "-") else { continue }
            let id: Substring = parts[index][dash...].dropFirst()
            guard id.utf8.count == 32, id.allSatisfy({ $0.isHexDigit }), dash != parts[index].startIndex else {
                continue
            }
            self.table = String(parts[index][..<dash])
            self.id = String(id)
            self.keyspace = index > parts.startIndex ? String(parts[index - 1]) : nil
            return
        }
        return nil
    }
}
