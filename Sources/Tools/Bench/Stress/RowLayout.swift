/// How the rows of a profile's partition are derived from its partition number.
package enum RowLayout: String, Sendable, CaseIterable {
    /// The layout that `RowLayoutProbe` finds in the table.
    case auto
    case current
    /// The layout of release 1.8, without `SharedKeys` or consecutive `seq` values.
    case legacy

    /// The options that select this layout, for messages.
    var optionText: String { "-pop layout=\(rawValue) (martlet bench: --row-layout \(rawValue))" }
}
