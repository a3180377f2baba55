public import DataModel
public import Primitives

/// A column of a result, or a bind marker of a prepared statement.
public struct ColumnSpecification: Hashable, Sendable {
    public var keyspace: String
    public var table: String
    public var name: String
    public var type: CQLType

    public init(keyspace: String, table: String, name: String, type: CQLType) {
        self.keyspace = keyspace
        self.table = table
        self.name = name
        self.type = type
    }
}

/// The flags of a result's metadata (protocol specification, section 4.2.5.2).
public struct ResultFlags: OptionSet, Hashable, Sendable {
    public let rawValue: Int32

    public init(rawValue: Int32) {
        self.rawValue = rawValue
    }

    /// All columns belong to one table, which is named once.
    public static var globalTable: ResultFlags { ResultFlags(rawValue: 0x01) }
    public static var hasMorePages: ResultFlags { ResultFlags(rawValue: 0x02) }
    public static var noMetadata: ResultFlags { ResultFlags(rawValue: 0x04) }
    /// The columns differ from the client's cached metadata (v5).
    public static var metadataChanged: ResultFlags { ResultFlags(rawValue: 0x08) }
}

/// The columns of a result, encoded once for each protocol version and reused for every response.
///
/// Created when a statement is planned. Writing it to a response copies bytes and allocates nothing.
public struct ResultMetadata: Sendable, Equatable {
    /// A single reference, because the metadata is passed along with every result.
    private final class Encoded: Sendable {
        let columns: [ColumnSpecification]
        let id: [UInt8]
        let isOneTable: Bool
        let v3: [UInt8]
        let v4: [UInt8]
        let v5: [UInt8]

        init(_ columns: [ColumnSpecification]) {
            self.columns = columns
            self.id = ResultMetadata.identifier(of: columns)
            self.isOneTable = ResultMetadata.isOneTable(columns)
            self.v3 = ResultMetadata.encode(columns, version: .v3)
            // Most columns encode identically in every version, in which case the versions share one array.
            let v4 = ResultMetadata.encode(columns, version: .v4)
            self.v4 = v4 == v3 ? v3 : v4
            let v5 = ResultMetadata.encode(columns, version: .v5)
            self.v5 = v5 == v4 ? self.v4 : v5
        }
    }

    private let encoded: Encoded

    public var columns: [ColumnSpecification] { encoded.columns }
    /// The result metadata ID that v5 clients cache: the MD5 of the names and types.
    public var id: [UInt8] { encoded.id }

    /// The metadata of statements that return no rows.
    public static let empty = ResultMetadata(columns: [])

    public init(columns: [ColumnSpecification]) {
        self.encoded = Encoded(columns)
    }

    public static func == (left: ResultMetadata, right: ResultMetadata) -> Bool { left.columns == right.columns }

    /// Returns the encoded column specifications, including the table name, that follow the flags, count and paging
    /// state.
    public func encodedColumns(_ version: ProtocolVersion) -> [UInt8] {
        switch version {
        case .v3: encoded.v3
        case .v4: encoded.v4
        case .v5, .v6: encoded.v5
        }
    }

    /// Appends the metadata of a Rows result.
    ///
    /// - Parameters:
    ///   - pagingState: where the next page starts; nil for the last page.
    ///   - isSkipped: whether the client asked to omit the columns.
    ///   - isChanged: whether the client's metadata ID is stale. It then gets the columns and the new ID regardless of
    ///     `isSkipped`. Ignored before v5.
    public func write(
        into writer: inout ByteWriter, version: ProtocolVersion, pagingState: [UInt8]? = nil, isSkipped: Bool = false,
        isChanged: Bool = false
    ) {
        var flags: ResultFlags = encoded.isOneTable ? .globalTable : []
        if pagingState != nil { flags.insert(.hasMorePages) }
        let includesNewID = isChanged && version.hasResultMetadataID
        if includesNewID { flags.insert(.metadataChanged) } else if isSkipped { flags.insert(.noMetadata) }
        writer.write(flags.rawValue)
        writer.write(Int32(truncatingIfNeeded: columns.count))
        if let pagingState { writer.writeValue(pagingState) }
        if includesNewID { writer.writeShortBytes(id) }
        if !flags.contains(.noMetadata) { writer.write(encodedColumns(version)) }
    }

    /// Appends the result metadata of a Prepared result; a statement without rows has none.
    public func writePrepared(into writer: inout ByteWriter, version: ProtocolVersion) {
        write(into: &writer, version: version, isSkipped: columns.isEmpty)
    }

    static func isOneTable(_ columns: [ColumnSpecification]) -> Bool {
        guard let first = columns.first else { return false }
        return columns.allSatisfy { $0.keyspace == first.keyspace && $0.table == first.table }
    }

    /// Encodes column specifications. The table name is written only once if all columns share it.
    static func encode(_ columns: [ColumnSpecification], version: ProtocolVersion) -> [UInt8] {
        var writer = ByteWriter()
        let isOneTable = isOneTable(columns)
        if isOneTable, let first = columns.first {
            writer.writeString(first.keyspace)
            writer.writeString(first.table)
        }
        for column in columns {
            if !isOneTable {
                writer.writeString(column.keyspace)
                writer.writeString(column.table)
            }
            writer.writeString(column.name)
            TypeOption.write(column.type, into: &writer, version: version)
        }
        return writer.array()
    }

    private static func identifier(of columns: [ColumnSpecification]) -> [UInt8] {
        var text: [UInt8] = []
        for column in columns {
            text += Array(column.name.utf8) + [0]
            text += Array(column.type.marshalClassName.utf8) + [0, 0]
        }
        return MD5.digest(text)
    }
}

/// The bind markers of a prepared statement.
public struct PreparedMetadata: Sendable, Equatable {
    public var columns: [ColumnSpecification]
    /// The marker index for each partition key column. Empty unless all of them are bound by markers.
    public var partitionKeyIndexes: [UInt16]

    public init(columns: [ColumnSpecification], partitionKeyIndexes: [UInt16] = []) {
        self.columns = columns
        self.partitionKeyIndexes = partitionKeyIndexes
    }

    public func write(into writer: inout ByteWriter, version: ProtocolVersion) {
        let flags: ResultFlags = ResultMetadata.isOneTable(columns) ? .globalTable : []
        writer.write(flags.rawValue)
        writer.write(Int32(truncatingIfNeeded: columns.count))
        if version.hasPartitionKeyIndexes {
            writer.write(Int32(truncatingIfNeeded: partitionKeyIndexes.count))
            for index in partitionKeyIndexes { writer.write(index) }
        }
        writer.write(ResultMetadata.encode(columns, version: version))
    }

    public init(reading reader: inout ByteReader, version: ProtocolVersion) throws(ProtocolError) {
        let flags = ResultFlags(rawValue: try reader.readInt("metadata flags"))
        let count = try reader.readColumnCount()
        var indexes: [UInt16] = []
        if version.hasPartitionKeyIndexes {
            let indexCount = Int(try reader.readInt("the number of partition key indexes"))
            guard indexCount >= 0, indexCount <= Int(UInt16.max) else {
                throw ProtocolError("Invalid number of partition key indexes: \(indexCount)")
            }
            for _ in 0..<indexCount { indexes.append(try reader.readShort("a partition key index")) }
        }
        let hasColumns = !flags.contains(.noMetadata)
        self.columns = hasColumns ? try reader.readColumns(count, isOneTable: flags.contains(.globalTable)) : []
        self.partitionKeyIndexes = indexes
    }
}

/// The metadata of a result, as a client reads it.
public struct ReceivedMetadata: Sendable, Equatable {
    public var flags: ResultFlags
    public var columnCount: Int
    public var pagingState: [UInt8]?
    /// The new metadata ID, if the server reports that the columns have changed (v5).
    public var changedID: [UInt8]?
    /// Empty if the server omitted them.
    public var columns: [ColumnSpecification]

    public init(reading reader: inout ByteReader) throws(ProtocolError) {
        self.flags = ResultFlags(rawValue: try reader.readInt("metadata flags"))
        self.columnCount = try reader.readColumnCount()
        self.pagingState = flags.contains(.hasMorePages) ? try reader.readOptionalBytes() : nil
        self.changedID = flags.contains(.metadataChanged) ? try reader.readShortBytes() : nil
        let hasColumns = !flags.contains(.noMetadata)
        self.columns = hasColumns ? try reader.readColumns(columnCount, isOneTable: flags.contains(.globalTable)) : []
    }
}

extension ByteReader {
    mutating func readColumnCount() throws(ProtocolError) -> Int {
        let count = Int(try readInt("the column count"))
        guard count >= 0, count <= Int(UInt16.max) else { throw ProtocolError("Invalid column count: \(count)") }
        return count
    }

    /// Reads column specifications, preceded by the table name if they share one.
    mutating func readColumns(_ count: Int, isOneTable: Bool) throws(ProtocolError) -> [ColumnSpecification] {
        var keyspace = ""
        var table = ""
        if isOneTable {
            keyspace = try readString()
            table = try readString()
        }
        var columns: [ColumnSpecification] = []
        for _ in 0..<count {
            if !isOneTable {
                keyspace = try readString()
                table = try readString()
            }
            let name = try readString()
            let type = try TypeOption.read(&self)
            columns.append(ColumnSpecification(keyspace: keyspace, table: table, name: name, type: type))
        }
        return columns
    }
}
