import CQL
import Cluster
import DataModel
import Primitives

/// Automatically prepares simple statements that clients send repeatedly as text, with their constants as markers.
///
///     text ─▶ outline ─▶ known, and simple? ─▶ constants as bound values ─▶ hot path
///
/// It never rejects a statement. Anything that it might interpret differently from the parser takes the general path.
/// Confined to its shard's event loop.
final class TextStatements {
    private struct Entry {
        let outline: [UInt8]
        let keyspace: String?
        /// An outline is prepared when it is seen for the second time.
        var isPrepared = false
        /// Nil if the statement is not simple.
        var statement: PreparedStatement?
    }

    static let countLimit = 1_024
    /// The size of the largest request that is examined.
    static let byteLimit = 128 << 10

    private var outline = StatementOutline()
    /// Keyed by the hash of outline and keyspace.
    private var entries: [UInt64: Entry] = [:]
    /// The last request, followed by its values.
    private var body = ByteWriter(capacity: 1_024)

    func removeAll() { entries = [:] }

    /// Returns the prepared statement for a text, or nil until it is known to be simple.
    ///
    /// - Parameter catalog: shared between shards, so it is retained only when needed.
    fileprivate func statement(_ text: UnsafeRawBufferPointer, keyspace: String?, _ catalog: @autoclosure () -> Catalog)
        -> PreparedStatement?
    {
        guard outline.take(text) else { return nil }
        let bytes: UnsafeRawBufferPointer = outline.text.unsafeBytes
        var name: String = keyspace ?? ""
        let key: UInt64 =
            Murmur3.hash(bytes.bytes).low ^ name.withUTF8 { Murmur3.hash(UnsafeRawBufferPointer($0).bytes).high }
        guard var entry = entries[key], entry.keyspace == keyspace,
            entry.outline.withUnsafeBytes({ ByteOrder.compare($0, bytes) == 0 })
        else {
            if entries.count >= TextStatements.countLimit { removeAll() }
            entries[key] = Entry(outline: [UInt8](bytes), keyspace: keyspace)
            return nil
        }
        if entry.isPrepared { return entry.statement }
        entry.isPrepared = true
        if let text = String(validating: entry.outline, as: UTF8.self),
            let prepared = try? StatementPreparer(catalog(), keyspace: keyspace).prepare(text),
            prepared.mayRunInline, prepared.markerNames.count == outline.gaps.count
        {
            entry.statement = prepared
        }
        entries[key] = entry
        return entry.statement
    }

    /// Binds the values for the gaps in the last outline. Returns false if one of them does not fit its marker's type.
    fileprivate func bind(_ request: inout FastRequest, _ text: UnsafeRawBufferPointer, _ statement: PreparedStatement)
        -> Bool
    {
        let sent: UnsafeRawBufferPointer = request.body
        var boundValues: ValueCursor = request.parameters.values
        body.removeAll(keepingAtMost: FastBuffers.retainedBufferByteCount)
        body.write(sent)
        for (index, gap) in outline.gaps.enumerated() {
            let start: Int = body.count
            body.write(Int32(-1))
            switch gap {
            case .null: continue
            case .marker:
                guard let value = boundValues.next(in: sent.bytes) else { return false }
                body.overwrite(Int32(truncatingIfNeeded: value.byteCount), at: start)
                body.write(sent.bytes.bytes(of: value))
            case .constant(let kind, let range):
                let constant = UnsafeRawBufferPointer(rebasing: text[range])
                guard LiteralBinding.append(constant, kind, as: statement.markers.columns[index].type, to: &body) else {
                    return false
                }
                body.overwrite(Int32(truncatingIfNeeded: body.count - start - 4), at: start)
            }
        }
        guard boundValues.next(in: sent.bytes) == nil else { return false }
        request.parameters.valuesOffset = sent.count
        request.parameters.valueCount = outline.gaps.count
        request.body = body.unsafeBytes
        return true
    }
}

extension ShardExecutor {
    /// Converts a QUERY to a hot-path request if its statement is simple and has been seen before. The request's new
    /// body is valid until the next call, and still starts with the bytes that the client sent.
    public func fastStatement(text: UnsafeRawBufferPointer, keyspace: String?, _ request: inout FastRequest)
        -> FastStatement?
    {
        guard request.isSupported, !request.parameters.hasNames, request.body.count <= TextStatements.byteLimit,
            let prepared = texts.statement(text, keyspace: keyspace, catalog), let statement = fastStatement(prepared),
            statement.acceptsLiterals, texts.bind(&request, text, prepared)
        else { return nil }
        guard !statement.isRead, request.parameters.timestamp == QueryParameters.noTimestamp else { return statement }
        // Assign the timestamp here, so that a script's statements keep their order across shards.
        request.parameters.timestamp = nextTimestamp()
        return dataClock.needsSlowPath ? nil : statement
    }
}
