/// Column IDs for internal cells. No table column has these IDs, so readers that do not know them skip the cells.
public enum HiddenColumn {
    /// Preserves values as written where keys and cell paths preserve only their order, which drops a decimal's scale.
    ///
    ///     path := clustering column index u16                    value := the bytes
    ///           | column u16 · path of the element, never empty
    public static let writtenValues: UInt16 = 0xFFFF

    /// In a materialized view, stands for the base table's cells that keep the row alive (docs/formats/views.md).
    @inlinable public static var viewLiveness: UInt16 { 0 }

    /// Returns the cell path for the preserved value of the clustering column at `position`.
    public static func path(ofKey position: Int) -> [UInt8] { path(UInt16(truncatingIfNeeded: position)) }

    /// Returns the cell path for the preserved key of a map entry.
    public static func path(of element: [UInt8], in column: UInt16) -> [UInt8] { path(column) + element }

    private static func path(_ number: UInt16) -> [UInt8] {
        [UInt8(truncatingIfNeeded: number >> 8), UInt8(truncatingIfNeeded: number)]
    }
}
