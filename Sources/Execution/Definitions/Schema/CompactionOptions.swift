internal import CQL
internal import Query
internal import Storage

/// A table's `compaction` option, validated by the storage engine's parser and normalized for the schema.
struct CompactionOptions {
    private static let thresholds: [String: String] = ["min_threshold": "4", "max_threshold": "32"]

    let strategy: CompactionClass
    /// The sub-options, without `class`.
    private(set) var options: [String: String]

    /// - Throws: a configuration error for an unknown strategy, or for unknown or invalid options.
    init(_ map: [String: String]) throws(CQLError) {
        guard let writtenName = map["class"] else {
            throw .configError(message: "Missing sub-option 'class' for the 'compaction' option")
        }
        let className: String =
            writtenName.contains(".") ? writtenName : CompactionClass.prefix + writtenName
        guard let strategy = CompactionClass.allCases.first(where: { $0.className == className }) else {
            throw .configError(message: "Unable to find compaction strategy class '\(className)'")
        }
        self.strategy = strategy
        self.options = map
        options["class"] = nil
        if strategy != .unified { options.merge(CompactionOptions.thresholds) { written, _ in written } }
        do throws(CompactionOptionsError) {
            _ = try CompactionStrategies.make(self.map)
        } catch { throw .configError(message: error.reason) }
    }

    /// The option as it is stored and displayed.
    var map: [String: String] { options.merging(["class": strategy.className]) { _, name in name } }

    /// The default Bloom filter false positive chance for the strategy.
    var bloomFilterFalsePositiveChance: Double { strategy == .leveled ? 0.1 : 0.01 }
}
