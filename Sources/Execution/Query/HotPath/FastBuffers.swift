import CQL
import Coordination
import DataModel
import Primitives
import Storage

/// The values and keys of the current request. Each shard reuses one instance, so requests normally allocate nothing.
///
/// Hot: every method runs once per request.
final class FastBuffers {
    /// The locations of the bound values, with capacity for the maximum number in a statement.
    private let values = UnsafeMutablePointer<WireValue>.allocate(capacity: 1 << 16)
    private(set) var body = UnsafeRawBufferPointer(start: nil, count: 0)
    var key = ByteWriter(capacity: 256)
    var clustering = ByteWriter(capacity: 256)
    var mutation = ByteWriter(capacity: 1024)
    var row = ByteWriter(capacity: 1024)
    /// The cell paths of the current and the previous collection element.
    var paths = ByteWriter(capacity: 64)
    let batch = RowBatch()
    private var pages: PageWriter?

    /// Buffers that a large request grew beyond this size are released.
    static var retainedBufferByteCount: Int { 256 << 10 }

    deinit {
        values.deallocate()
    }

    /// Returns the shared page writer. It is valid until the next call.
    func pageWriter(for request: PageRequest) -> PageWriter {
        if let pages {
            pages.restart(request)
            return pages
        }
        let newWriter = PageWriter(request, batch: batch)
        pages = newWriter
        return newWriter
    }

    /// Locates the bound values of a request.
    func locate(_ request: FastRequest, expecting expected: Int) throws(CQLError) {
        guard request.parameters.valueCount == expected else {
            throw FastBuffers.valueCountError(expected, request.parameters.valueCount)
        }
        let (bytes, values): (UnsafeRawBufferPointer, UnsafeMutablePointer<WireValue>) = (request.body, values)
        var (position, count): (Int, Int) = (request.parameters.valuesOffset, 0)
        require(position >= 0 && expected < 1 << 16, "values are counted in 16 bits")
        if let base = bytes.baseAddress {
            while count < expected, position <= bytes.count &- 4 {
                let length = Int(Int32(bigEndian: unsafe base.loadUnaligned(fromByteOffset: position, as: Int32.self)))
                unsafe values[count] = WireValue(offset: position &+ 4, byteCount: length)
                position &+= 4 &+ max(0, length)
                count &+= 1
            }
        }
        // Decoding the request has already checked the bounds of every value.
        require(count == expected && position <= bytes.count, "every bound value lies in the body of its request")
        body = bytes
    }

    @inline(never)
    private static func valueCountError(_ expected: Int, _ actual: Int) -> CQLError {
        .invalid(message: "Invalid amount of bind variables: expected \(expected), got \(actual)")
    }

    /// Returns the location of a bound value. `index` must be a marker of the statement last passed through `locate`.
    @inline(__always)
    func value(_ index: Int) -> WireValue { unsafe values[index & 0xFFFF] }

    /// Returns the bytes of a value, which must not be null or unset.
    @inline(__always)
    func bytes(_ value: WireValue) -> UnsafeRawBufferPointer {
        unsafe UnsafeRawBufferPointer(start: body.baseAddress.unsafelyUnwrapped + value.offset, count: value.byteCount)
    }

    /// Calls `use` with the bytes of a value. Returns nil for null and unset.
    @inline(__always)
    func withBytes<Value>(of source: FastSource, _ use: (RawSpan) throws(CQLError) -> Value) throws(CQLError) -> Value?
    {
        switch source {
        case .constant(let bytes): return try use(bytes.span.bytes)
        case .marker(let index):
            guard value(index).hasBytes else { return nil }
            let bytes: UnsafeRawBufferPointer = self.bytes(value(index))
            return try use(bytes.bytes)
        }
    }

    func isNull(_ source: FastSource) -> Bool {
        if case .marker(let index) = source { value(index).isNull } else { false }
    }

    /// Returns whether the sets and maps in a bound value are sorted. If not, the general path sorts them.
    @inline(never)
    func isNormal(_ value: FastValue) throws(CQLError) -> Bool {
        try withBytes(of: value.source) { value.column.form.isNormal($0) } ?? true
    }

    // MARK: Keys

    var token: Token { key.withUnsafeBytes { Token(ofKey: $0.bytes) } }

    /// Encodes the partition key and clustering key into their buffers. Returns false if a value needs sorting first.
    @inline(__always)
    func encodeKeys(of statement: FastStatement) throws(CQLError) -> Bool {
        key.removeAll(keepingAtMost: FastBuffers.retainedBufferByteCount)
        clustering.removeAll(keepingAtMost: FastBuffers.retainedBufferByteCount)
        if !encodeSingleKey(statement.singleKey), try !encodePartitionKey(statement.partitionKey) { return false }
        if statement.clustering.isEmpty { return true }
        return try encodeClustering(statement.clustering, isWritten: !statement.isRead)
    }

    private func encodeSingleKey(_ cell: FastCell?) -> Bool {
        guard let cell, (1...PartitionKey.maximumByteCount).contains(value(Int(cell.source)).byteCount) else {
            return false
        }
        let bytes: UnsafeRawBufferPointer = self.bytes(value(Int(cell.source)))
        guard ValueValidator.isPlain(bytes.bytes, cell.kind) else { return false }
        key.write(bytes)
        return true
    }

    @inline(never)
    private func encodePartitionKey(_ values: [FastValue]) throws(CQLError) -> Bool {
        var byteCount = 0
        for value in values {
            if value.isUnordered, try !isNormal(value) { return false }
            try withKey(value) { bytes throws(CQLError) in
                byteCount += bytes.byteCount
                try Restrictions.checkKeyLength(byteCount)
                if values.count > 1 { return PartitionKey.appendComponent(bytes, to: &key) }
                guard bytes.byteCount > 0 else { throw .invalid(message: "Key may not be empty") }
                key.write(bytes)
            }
        }
        try Restrictions.checkKeyLength(key.count)
        return true
    }

    @inline(never)
    private func encodeClustering(_ values: [FastValue], isWritten: Bool) throws(CQLError) -> Bool {
        var byteCount = 0
        for value in values {
            guard let added = try appendClustering(value) else { return false }
            byteCount += added
        }
        // A read may use an overlong key, and simply finds no row.
        if isWritten, !(1...PartitionKey.maximumByteCount).contains(byteCount) {
            try Restrictions.checkKeyLength(byteCount)
            try values[0].column.checkEmptyKey()
        }
        return true
    }

    /// Appends a column to the clustering key. Returns the size of its value, or nil if the value needs sorting first.
    func appendClustering(_ value: FastValue) throws(CQLError) -> Int? {
        if value.isUnordered, try !isNormal(value) { return nil }
        return try withKey(value) { bytes throws(CQLError) in
            do throws(InvalidValue) {
                try ComparableEncoder.append(
                    bytes, form: value.column.form, descending: value.column.definition.isDescending, to: &clustering)
            } catch { throw .invalid(message: error.description) }
            return bytes.byteCount
        }
    }

    /// Calls `use` with the bytes of a key column, which must have a value.
    @inline(__always)
    private func withKey<Value>(_ value: FastValue, _ use: (RawSpan) throws(CQLError) -> Value) throws(CQLError)
        -> Value
    {
        let converted: Value? = try withBytes(of: value.source) { bytes throws(CQLError) in
            if case .marker = value.source { try FastBuffers.check(bytes, value.column) }
            return try use(bytes)
        }
        if let converted { return converted }
        throw Restrictions.missingValueError(
            value.column.name, isNull: isNull(value.source) || value.column.kind == .partitionKey)
    }

    static func check(_ bytes: RawSpan, _ column: CompiledColumn) throws(CQLError) {
        do throws(InvalidValue) {
            try column.validator.check(bytes)
        } catch { throw .invalid(message: error.description) }
    }
}
