import CQL
import DataModel
import Primitives

/// A SELECT that a coordinator sends with a page request. The replica plans the same text against the same schema, and
/// so evaluates it with the same code.
///
///     statement := schema epoch u64 · match limit u32 · partition match limit u32 · aggregates u8 · keyspace · text
///                  · count u16 · value *
///     keyspace, text := u16 length · UTF-8
///     value := i32 length (-1: null; -2: unset) · bytes
struct PushedStatement {
    let schemaEpoch: UInt64
    /// The coordinator needs no rows after this many matches.
    let matchLimit: Int
    /// It needs no more matches of one partition than these.
    let partitionMatchLimit: Int
    /// Whether the replica may aggregate the matches.
    let aggregates: Bool
    let keyspace: String?
    let text: String
    let values: [TermValue]

    /// A longer statement could cost more than it saves, because every page request repeats it.
    private static var maximumByteCount: Int { 2 << 10 }

    /// Returns nil if a replica could leave out no rows for this run.
    init?(_ statement: PreparedStatement, for run: SelectRun, in catalog: Catalog, onlyFilters: Bool = false) {
        guard let plan = statement.pushablePlan, plan === run.plan || plan.masked === run.plan,
            statement.isValid(in: catalog)
        else { return nil }
        // Masks change the arguments of aggregates, but not what filters see.
        aggregates = !onlyFilters && plan === run.plan && run.group?.isMergeable == true
        (schemaEpoch, keyspace, text, values) = (catalog.epoch, statement.keyspace, statement.text, run.bindings.values)
        let returnsMatches: Bool = !plan.isAggregate && !plan.sortsRows
        matchLimit =
            returnsMatches && plan.perPartitionLimit == nil && !onlyFilters ? max(1, run.missingRowCount) : .max
        partitionMatchLimit = returnsMatches ? run.limits.perPartitionLimit : .max
        let byteCount: Int = values.reduce(statement.text.utf8.count) { $0 + 4 + ($1.bytes?.count ?? 0) }
        guard aggregates || !plan.restrictions.filters.isEmpty, byteCount <= PushedStatement.maximumByteCount else {
            return nil
        }
    }

    init(decoding bytes: [UInt8]) throws(DecodingError) {
        var reader = ByteReader(bytes.span.bytes)
        schemaEpoch = try reader.readUInt64()
        matchLimit = Int(try reader.readUInt32())
        partitionMatchLimit = Int(try reader.readUInt32())
        aggregates = try reader.readUInt8() != 0
        let name: [UInt8] = try reader.readArray(Int(try reader.readUInt16()))
        keyspace = name.isEmpty ? nil : String(decoding: name, as: UTF8.self)
        text = String(decoding: try reader.readArray(Int(try reader.readUInt16())), as: UTF8.self)
        var values: [TermValue] = []
        for _ in 0..<(try reader.readUInt16()) {
            let length = Int(Int32(bitPattern: try reader.readUInt32()))
            values.append(length == -1 ? .null : length < 0 ? .unset : .bytes(try reader.readArray(length)))
        }
        self.values = values
    }

    var encoded: [UInt8] {
        var writer = ByteWriter(capacity: 256)
        writer.write(schemaEpoch)
        writer.write(UInt32(clamping: matchLimit))
        writer.write(UInt32(clamping: partitionMatchLimit))
        writer.write(UInt8(aggregates ? 1 : 0))
        for string in [keyspace ?? "", text] {
            writer.write(UInt16(truncatingIfNeeded: string.utf8.count))
            writer.write([UInt8](string.utf8))
        }
        writer.write(UInt16(truncatingIfNeeded: values.count))
        for value in values {
            if value == .unset { writer.write(Int32(-2)) } else { SelectRun.write(value.bytes, to: &writer) }
        }
        return writer.array()
    }

    /// Plans the statement on a replica. Returns nil if that has another schema, or if the statement is not valid.
    func makeRun(in catalog: Catalog, table: UUID, nowSeconds: Int64) -> SelectRun? {
        guard catalog.epoch == schemaEpoch,
            let plan = (try? StatementPreparer(catalog, keyspace: keyspace).prepare(text))?.pushablePlan,
            plan.table.definition.id == table
        else { return nil }
        let bindings = Bindings(values: values, nowMicroseconds: nowSeconds &* 1_000_000, timeUUIDs: nil)
        do throws(CQLError) {
            for filter in plan.restrictions.filters { try filter.checkValues(bindings) }
        } catch {
            return nil
        }
        return SelectRun(
            plan: plan, bindings: bindings, limit: Int(Int32.max), perPartitionLimit: Int(Int32.max), pageSize: -1,
            resuming: nil, tombstones: TombstoneLimit(count: nil, consistency: .one, address: .loopback))
    }
}
