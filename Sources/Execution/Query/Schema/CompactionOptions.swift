internal import CQL
internal import Storage

/// The `compaction` option of a table: checked by the parser of the storage engine, and in the form that is kept.
struct CompactionOptions {
    private static let thresholds: [String: String] = ["min_threshold": "4", "max_threshold": "32"]

    let strategy: CompactionClass
    /// Without the class.
    private(set) var options: [String: String]

    /// - Throws: a configuration error for an unknown strategy, and for options that it does not have or allow.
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

    /// What is kept and shown.
    var map: [String: String] { options.merging(["class": strategy.className]) { _, name in name } }

    /// The false positive chance that tables of the strategy start with.
    var bloomFilterFalsePositiveChance: Double { strategy == .leveled ? 0.1 : 0.01 }
}
