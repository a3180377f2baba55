import Storage
import Testing

extension CompactionStrategy {
    /// The strategy of a table that has this class and these options.
    init(options: [String: String]) throws {
        var options = options
        options["class"] = "\("\(Self.self)".dropLast("Strategy".count))CompactionStrategy"
        let strategy = try CompactionStrategies.make(options)
        self = try #require(strategy as? Self)
    }
}
