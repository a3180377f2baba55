import CQL
import DataModel
import Primitives
import Query

extension QueryRows {
    /// The values of all rows; nil for null.
    var values: [[[UInt8]?]] {
        var rows: [[[UInt8]?]] = []
        let all: [UInt8] = bytes
        var reader = ByteReader(all.span.bytes)
        for _ in 0..<rowCount {
            var row: [[UInt8]?] = []
            for _ in metadata.columns {
                guard let length = try? reader.readInt32() else { return rows }
                guard length >= 0 else {
                    row.append(nil)
                    continue
                }
                guard let value = try? reader.readArray(Int(length)) else { return rows }
                row.append(value)
            }
            rows.append(row)
        }
        return rows
    }

    /// The values of all rows, each encoded as JSON.
    var jsonTexts: [[String]] {
        values.map { row in
            zip(metadata.columns, row).map { column, value in
                guard let value else { return "null" }
                return column.type.json(of: value.span.bytes)
            }
        }
    }
}
