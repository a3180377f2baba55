import CommitLog

/// SSTable file names.
package enum SSTableName {
    /// The name of a complete SSTable.
    package static func file(_ generation: UInt64) -> String { "\(generation).sst" }

    /// The name of an SSTable while it is being written.
    package static func temporary(_ generation: UInt64) -> String { file(generation) + FileSuffix.temporary }

    /// Parses the generation from a complete SSTable's name. Returns nil for other names.
    package static func generation(of name: String) -> UInt64? {
        guard name.hasSuffix(".sst") else { return nil }
        let digits: Substring = name.dropLast(4)
        guard let generation = UInt64(digits), String(generation) == digits else { return nil }
        return generation
    }

    /// Whether `name` belongs to an unfinished SSTable.
    package static func isTemporary(_ name: String) -> Bool { name.hasSuffix(".sst.tmp") }
}
