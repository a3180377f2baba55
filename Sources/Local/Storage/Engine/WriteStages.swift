/// The stages that writes to a table pass before they reach storage, always in this order:
///
///     feed ─▶ views ─▶ storage
///
/// The replica computes them when the schema changes. Storage only keeps them, so that a write needs no lookup.
public struct WriteStages: OptionSet, Sendable {
    public let rawValue: UInt8

    @inlinable
    public init(rawValue: UInt8) { self.rawValue = rawValue }

    /// For a table with a change feed, and for its change log. It waits only if a change is late.
    @inlinable
    public static var feed: WriteStages { WriteStages(rawValue: 1) }

    /// For the base table of a materialized view, and for a view whose key has a regular column. It always reads first.
    @inlinable
    public static var views: WriteStages { WriteStages(rawValue: 2) }
}

extension TableStore {
    @available(*, deprecated, message: "Use writeStages.")
    public var readsBeforeWriting: Bool {
        get { writeStages.contains(.views) }
        set { writeStages = newValue ? writeStages.union(.views) : writeStages.subtracting(.views) }
    }

    @available(*, deprecated, message: "Use writeStages.")
    public var capturesChanges: Bool {
        get { writeStages.contains(.feed) }
        set { writeStages = newValue ? writeStages.union(.feed) : writeStages.subtracting(.feed) }
    }
}
