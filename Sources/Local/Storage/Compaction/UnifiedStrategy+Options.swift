internal import DataModel

/// Reads the options of the unified strategy.
extension UnifiedStrategy {
    init(_ common: CompactionOptions, reading reader: inout OptionReader) {
        self.init()
        self.common = common
        if let parts = reader.text("scaling_parameters")?.split(separator: ",", omittingEmptySubsequences: false) {
            let parsed: [Scaling] = parts.compactMap { Self.scaling(Self.trimmed($0), &reader) }
            if parsed.count == parts.count { scalings = parsed }
        }
        readCounts(&reader)
        targetByteCount = Self.size("target_sstable_size", &reader) ?? targetByteCount
        flushByteCount = Self.size("flush_size_override", &reader) ?? 0
        let aggressive: String = "unsafe_aggressive_sstable_expiration"
        _ = reader.boolean(aggressive) { "\(aggressive) should either be 'true' or 'false', not \($0)" }
        if let text = reader.text("overlap_inclusion_method") {
            reader.require(
                ["NONE", "SINGLE", "TRANSITIVE"].contains(text.uppercased()),
                "Invalid overlap inclusion method \(text). The valid options are [NONE, SINGLE, TRANSITIVE].")
        }
        readMinimumSize(&reader)
        readGrowth(&reader)
        CompactionClass.unified.rejectUnknownOptions(in: &reader)
    }

    /// Parses `T4`, `L10`, `N`, or Cassandra's equivalent numbers: 2, −8, 0.
    private static func scaling(_ text: Substring, _ reader: inout OptionReader) -> Scaling? {
        if text == "N" { return Scaling(fanFactor: 2, threshold: 2) }
        if let first = text.first, first == "T" || first == "L", let value = UInt32(text.dropFirst()) {
            guard reader.require(value >= 2, "Fan factor cannot be lower than 2 in \(text)") else { return nil }
            let factor: Int = min(Int(value), 1 << 20)
            return Scaling(fanFactor: factor, threshold: first == "T" ? factor : 2)
        }
        guard let value = Int32(text) else {
            reader.reject("Scaling parameter \(text) must match N|L[0-9]+|T[0-9]+|[+-]?[0-9]+")
            return nil
        }
        let factor: Int = 2 + Int(min(value.magnitude, 1 << 20))
        return Scaling(fanFactor: factor, threshold: value > 0 ? factor : 2)
    }

    private mutating func readCounts(_ reader: inout OptionReader) {
        if let count = reader.integer("base_shard_count", as: Int32.self),
            reader.require(count > 0, "Invalid configuration, base_shard_count should be positive: \(count)")
        {
            baseShardCount = count
        }
        maximumInputCount = max(0, reader.integer("max_sstables_to_compact", as: Int32.self) ?? 0)
        let name: String = "expired_sstable_check_frequency_seconds"
        let seconds: Int64? = reader.value(
            name, { Int64($0) }, invalid: { "\($0) is not a parsable long (base10) for \(name)" })
        if let seconds { reader.require(seconds > 0, "Invalid configuration, \(name) should be positive: \(seconds)") }
    }

    /// Parses a size. A statement must specify at least 1 MiB, but a smaller stored size is still usable.
    private static func size(_ name: String, _ reader: inout OptionReader) -> Double? {
        guard let text = reader.text(name) else { return nil }
        guard let value = ByteSizeText.parse(text) else {
            let reason: String = text.hasSuffix("B") ? "null" : "\(text) does not end in unit B"
            reader.reject("\(name) \(text) is not a valid size in bytes: \(reason)")
            return nil
        }
        reader.require(value >= 1_048_576, "\(name) \(text) is not acceptable, size must be at least 1.000MiB")
        return value >= 0 ? value : nil
    }

    private mutating func readMinimumSize(_ reader: inout OptionReader) {
        let name: String = "min_sstable_size"
        let size: Double? = reader.value(name, ByteSizeText.parse) { "\($0) is not a valid size in bytes for \(name)" }
        guard let size,
            reader.require(size >= 0, "Invalid configuration, \(name) should be greater than or equal to 0 (zero)")
        else { return }
        minimumByteCount = size
        let limit: Double = min((targetByteCount * 0.5.squareRoot()).rounded(.up), Double(Int32.max))
        reader.require(
            size < limit,
            "Invalid configuration, \(name) (\(ByteSizeText.print(size))) should be less than "
                + "the target size minimum: \(ByteSizeText.print(limit))")
    }

    private mutating func readGrowth(_ reader: inout OptionReader) {
        guard let text = reader.text("sstable_growth") else { return }
        var number: Substring = Self.trimmed(text[...])
        let isPercent: Bool = number.hasSuffix("%")
        if isPercent { number = Self.trimmed(number.dropLast()) }
        guard let value = Double(number) else {
            return reader.reject(
                "sstable_growth is not a valid number between 0 and 1: For input string: \"\(number)\"")
        }
        let share: Double = isPercent ? value / 100 : value
        if reader.require(share >= 0 && share <= 1, "sstable_growth \(text) must be between 0 and 1") { growth = share }
    }

    private static func trimmed(_ text: Substring) -> Substring {
        var text: Substring = text.drop { $0.isWhitespace }
        while let last = text.last, last.isWhitespace { text.removeLast() }
        return text
    }
}
