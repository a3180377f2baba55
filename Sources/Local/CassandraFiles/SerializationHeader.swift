package import DataModel
import Primitives

/// The HEADER component of `Statistics.db`: an SSTable's column types, and the base values of its delta encoding.
package struct SerializationHeader: Sendable {
    /// A static or regular column.
    package struct Column: Sendable, Equatable {
        package let name: String
        package var type: CQLType
        /// The fixed length of the values, or nil if each has a length prefix.
        let valueByteCount: Int?
        /// The column's index in the header.
        let position: Int
        /// Whether the SSTable is known to have no cells of this column.
        var isUnused: Bool = false
        var isUnfrozenUserType: Bool { type.isMultiCell && !type.isCollection }
        /// Whether this is the placeholder column of a compact table, which exists only to hold a row.
        package var isEmptyType: Bool { type == .emptyType }
    }

    package struct ClusteringColumn: Sendable, Equatable {
        package let type: CQLType
        package let isDescending: Bool
        let valueByteCount: Int?
    }

    let format: CassandraFormat
    /// The positions of clustering columns of `DateType`, which sorts times before 1970 after all others.
    private(set) var unsignedTimePositions: [Int] = []
    let minimumTimestamp: Int64
    let minimumSeconds: Int64
    let minimumTTL: Int64
    package let partitionKey: [CQLType]
    package let clustering: [ClusteringColumn]
    /// In the order in which rows number them: single-cell columns, then multi-cell ones, each in header order.
    package private(set) var statics: [Column]
    package private(set) var regulars: [Column]

    /// 2015-09-22, the epoch of the header's own values (`EncodingStats` in Cassandra).
    private static let epochSeconds: Int64 = 1_442_880_000

    init(_ reader: inout ByteReader, _ format: CassandraFormat) throws(DecodingError) {
        self.format = format
        let epochMicroseconds: Int64 = SerializationHeader.epochSeconds * 1_000_000
        self.minimumTimestamp = epochMicroseconds &+ Int64(bitPattern: try reader.readUnsignedVint())
        let seconds = Int32(truncatingIfNeeded: try reader.readUnsignedVint())
        self.minimumSeconds = SerializationHeader.epochSeconds + Int64(seconds)
        self.minimumTTL = Int64(Int32(truncatingIfNeeded: try reader.readUnsignedVint()))
        let keyStart: Int = reader.offset
        let keyName: String = try SerializationHeader.text(&reader)
        do throws(InvalidValue) {
            // Keys are always frozen, but Cassandra 3.0 does not mark user-defined types as such.
            self.partitionKey = try MarshalClassName.parseComponents(keyName).map(\.withFrozenParts.frozen)
        } catch { throw .invalid(offset: keyStart, what: "an invalid key type") }
        var clustering: [ClusteringColumn] = []
        for _ in 0..<(try reader.readLength()) {
            let (type, isReversed, name) = try SerializationHeader.type(&reader)
            if type == .timestamp, name.contains(".DateType") { unsignedTimePositions.append(clustering.count) }
            clustering.append(
                ClusteringColumn(
                    type: type.frozen, isDescending: isReversed, valueByteCount: type.cassandraValueByteCount))
        }
        self.clustering = clustering
        self.statics = try SerializationHeader.columns(&reader)
        self.regulars = try SerializationHeader.columns(&reader)
        guard reader.isAtEnd else { throw .invalid(offset: reader.offset, what: "trailing bytes after the columns") }
        if format.isCassandra3 { sortColumns() }
    }

    /// Moves multi-cell columns to the end, because ScyllaDB may list them among the others.
    ///
    /// Names do not determine the order. Cassandra sorts a non-ASCII first character first, and ScyllaDB sorts it last.
    private mutating func sortColumns() {
        func precedes(_ left: Column, _ right: Column) -> Bool {
            if left.type.isMultiCell != right.type.isMultiCell { return right.type.isMultiCell }
            return left.position < right.position
        }
        statics.sort(by: precedes)
        regulars.sort(by: precedes)
    }

    func columns(isStatic: Bool) -> [Column] { isStatic ? statics : regulars }

    /// The types of all columns, including those of the primary key.
    package var types: [CQLType] { partitionKey + clustering.map(\.type) + (statics + regulars).map(\.type) }

    /// Returns a copy with `change` applied to each column of an unfrozen user-defined type.
    func changingUnfrozenUserTypes(_ change: (inout Column) -> Void) -> SerializationHeader {
        var header: SerializationHeader = self
        for index in statics.indices where statics[index].isUnfrozenUserType { change(&header.statics[index]) }
        for index in regulars.indices where regulars[index].isUnfrozenUserType { change(&header.regulars[index]) }
        header.sortColumns()
        return header
    }

    private static func columns(_ reader: inout ByteReader) throws(DecodingError) -> [Column] {
        var columns: [Column] = []
        for _ in 0..<(try reader.readLength()) {
            let name: String = try text(&reader)
            let type: CQLType = try type(&reader).type
            columns.append(
                Column(name: name, type: type, valueByteCount: type.cassandraValueByteCount, position: columns.count))
        }
        return columns
    }

    private static func type(_ reader: inout ByteReader) throws(DecodingError) -> (
        type: CQLType, isReversed: Bool, name: String
    ) {
        let start: Int = reader.offset
        let name: String = try text(&reader)
        do throws(InvalidValue) {
            let (type, isReversed) = try MarshalClassName.parse(name)
            return (type.withFrozenParts, isReversed, name)
        } catch {
            throw .invalid(offset: start, what: "an invalid type")
        }
    }

    private static func text(_ reader: inout ByteReader) throws(DecodingError) -> String {
        let start: Int = reader.offset
        let bytes: [UInt8] = try reader.readArray(try reader.readLength())
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw .invalid(offset: start, what: "a name that is not UTF-8")
        }
        return text
    }
}

extension CQLType {
    /// Nested types, including the fields of a user-defined type, are always frozen, but Cassandra 3.0 does not mark
    /// them.
    fileprivate var withFrozenParts: CQLType {
        let inner: [CQLType] = parts.map(\.withFrozenParts.frozen)
        switch self {
        case .list: return .list(inner[0], isMultiCell: isMultiCell)
        case .set: return .set(inner[0], isMultiCell: isMultiCell)
        case .map: return .map(inner[0], inner[1], isMultiCell: isMultiCell)
        case .userDefined(var type, _):
            type.fieldTypes = inner
            return .userDefined(type, isMultiCell: isMultiCell)
        default: return self  // the parser freezes all of a tuple or vector
        }
    }

    /// The length of a value in a data file for fixed-length types, which have no length prefix. Nil for other types.
    fileprivate var cassandraValueByteCount: Int? {
        guard case .custom(let className) = self else { return vectorElementByteCount }
        switch className.dropFirst(MarshalClassName.package.count) {
        case "EmptyType": return 0
        case "LexicalUUIDType", "LegacyTimeUUIDType": return 16
        default: return nil
        }
    }
}
