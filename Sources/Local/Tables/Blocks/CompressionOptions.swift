internal import DataModel

/// The parsed and validated `compression` option of a table.
///
/// Unsupported compressors fall back to LZ4, because the option affects only how blocks are stored, not their contents.
package struct CompressionOptions {
    private static let prefix: String = "org.apache.cassandra.io.compress."
    /// The options specific to each compressor.
    private static let compressors: [String: Set<String>] = [
        "LZ4Compressor": ["lz4_compressor_type", "lz4_high_compressor_level"],
        "SnappyCompressor": [], "DeflateCompressor": [], "NoopCompressor": [],
        "ZstdCompressor": ["compression_level"],
    ]

    package private(set) var compression: BlockCompression = .none
    /// The uncompressed block size.
    package private(set) var blockByteCount: Int = 16_384
    /// The minimum compression ratio at which a block is stored compressed.
    package private(set) var minimumRatio: Double = 1
    /// The options as stored in the schema, with the full class name and the defaults.
    package private(set) var map: [String: String] = [:]
    /// The values that are not applied as written, keyed by their description in a warning.
    package private(set) var ignoredOptions: [String: String] = [:]
    /// The reason to reject a statement with these options. The other properties are usable regardless.
    package private(set) var problem: String?

    /// With the default options, blocks of small partitions end at about one page on disk, which is what a point read then
    /// costs. Data that compresses well keeps its large blocks and its ratio.
    package var storedByteTarget: Int? {
        blockByteCount == 16_384 && (compression == .lz4 || compression == .none) ? 3_840 : nil
    }

    package init(_ options: [String: String]) {
        var reader: OptionReader = OptionReader(options)
        let isEnabled: Bool = reader.text("enabled").map { $0.lowercased() == "true" } ?? true
        if !isEnabled, !reader.unread.isEmpty {
            reader.reject("If the 'enabled' option is set to false no other options must be specified")
        } else if isEnabled, !options.isEmpty, options["class"] == nil {
            reader.reject("Missing sub-option 'class' for the 'compression' option.")
        }
        let name: String? = reader.text("class") ?? options["sstable_compression"]
        reader.require(name != "", "The 'class' option must not be empty. To disable compression use 'enabled' : false")
        readChunkLength(&reader)
        readRatio(&reader)
        if isEnabled, let name, !name.isEmpty {
            readCompressor(name.contains(".") ? name : Self.prefix + name, &reader)
        } else {
            map = ["enabled": "false"]
        }
        problem = reader.problem
    }

    private mutating func readChunkLength(_ reader: inout OptionReader) {
        let name: String = "chunk_length_in_kb"
        let written: Int32? = reader.value(name, { Int32($0) }, invalid: { _ in "Invalid value for \(name)" })
        // The pre-3.0 Cassandra option name is not marked as read, so that statements cannot use it.
        let kibibytes: Int32 = written ?? reader.unread["chunk_length_kb"].flatMap { Int32($0) } ?? 16
        reader.require(kibibytes <= Int32.max / 1_024, "Value of \(name) is too large (\(kibibytes))")
        guard reader.require(kibibytes > 0, "Invalid negative or null \(name)") else { return }
        reader.require(kibibytes.nonzeroBitCount == 1, "\(name) must be a power of 2")
        map[name] = String(kibibytes)
        blockByteCount = Int(clamp(name, kibibytes, to: 4...256)) * 1_024
    }

    private mutating func readRatio(_ reader: inout OptionReader) {
        let name: String = "min_compress_ratio"
        guard let text = reader.text(name) else { return }
        guard let ratio = Double(text), !ratio.isNaN else { return reader.reject("Invalid value for \(name)") }
        reader.require(ratio >= 0, "Invalid negative \(name)")
        reader.require(ratio == 0 || ratio >= 1, "\(name) can either be 0 or greater than or equal to 1")
        if ratio != 0 { map[name] = JavaText.double(ratio) }
        minimumRatio = max(1, ratio)
    }

    private mutating func readCompressor(_ className: String, _ reader: inout OptionReader) {
        let name: String = String(className.split(separator: ".").last ?? "")
        let knownOptions: Set<String>? = className == Self.prefix + name ? Self.compressors[name] : nil
        reader.require(knownOptions != nil, "Could not create Compression for type \(className)")
        let unknownOption: String? = Set(reader.unread.keys).subtracting(knownOptions ?? []).min()
        map.merge(reader.unread) { kept, _ in kept }
        map["class"] = className
        let type: String = reader.text("lz4_compressor_type") ?? "fast"
        reader.require(
            type == "fast" || type == "high",
            "Invalid compressor type '\(type)' specified for LZ4 parameter 'lz4_compressor_type'. "
                + "Valid options are [high, fast].")
        func level(_ option: String, in range: ClosedRange<Int32>, invalid: (String) -> String) -> Int32? {
            reader.value(option, { Int32($0).flatMap { range.contains($0) ? $0 : nil } }, invalid: invalid)
        }
        let lz4Option: String = "lz4_high_compressor_level"
        let lz4Level: Int32? = level(lz4Option, in: 1...17) {
            "Invalid value [\($0)] for parameter '\(lz4Option)'. Value must be between 1 and 17."
        }
        let zstdLevel: Int32? = level("compression_level", in: -131_072...22) {
            "ZstdCompressor.create() threw an error: java.lang.IllegalArgumentException "
                + "compression_level=\($0) is invalid"
        }
        if let unknownOption { reader.reject("Unknown compression options \(unknownOption)") }
        switch name {
        case "NoopCompressor": compression = .none
        case "ZstdCompressor", "ZstdDictionaryCompressor": compression = .zstd(level: zstdLevel ?? 3)
        case "LZ4Compressor" where type == "high":
            compression = .lz4High(level: clamp(lz4Option, lz4Level ?? 9, to: 1...12))  // LZ4HC_CLEVEL_MAX
        case "LZ4Compressor":
            compression = .lz4
            ignoredOptions[lz4Option] = lz4Level.map { String($0) }
        default:
            compression = .lz4
            ignoredOptions["\(name) (LZ4 is used)"] = name
        }
    }

    private mutating func clamp(_ name: String, _ value: Int32, to range: ClosedRange<Int32>) -> Int32 {
        let used: Int32 = min(range.upperBound, max(range.lowerBound, value))
        if used != value { ignoredOptions["\(name) \(value) (\(used) is used)"] = String(value) }
        return used
    }
}
