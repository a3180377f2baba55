import CQL
import Coordination
import DataModel
import Primitives
import Storage

/// The values and keys of the current request. Each shard reuses one instance, so requests normally allocate nothing.
///
/// Hot: every method runs once per request.
final class FastBuffers {
    /// The locations of the bound values.
    private var values = UnsafeMutablePointer<WireValue>.allocate(capacity: 256)
    /// The capacity of `values` less one. The capacity is a power of two.
    private var indexMask: Int = 255
    private(set) var body = UnsafeRawBufferPointer(start: nil, count: 0)
    var key = ByteWriter(capacity: 256)
    var clustering = ByteWriter(capacity: 256)
    var mutation = ByteWriter(capacity: 1024)
    var row = ByteWriter(capacity: 1024)
    /// The cell paths of the current and the previous collection element.
    var paths = ByteWriter(capacity: 64)
    let batch = RowBatch()
    private lazy var fragments = FragmentCursor([], limit: nil, isReversed: false)
    private var pages: PageWriter?
    /// A request, followed by its computed values.
    var extendedBody: ByteWriter = ByteWriter.unallocated()
    /// The values that evaluators need, as of the last call of `copyValues`.
    var bindings: Bindings
    /// The partition key of a request that was split from an IN.
    private var givenKey: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)

    init(_ identifiers: TimeUUIDSource) {
        self.bindings = FastBuffers.makeBindings(identifiers)
    }

    /// Returns bindings that allow about two milliseconds of work. The general path takes requests that need more.
    static func makeBindings(_ identifiers: TimeUUIDSource) -> Bindings {
        var bindings: Bindings = Bindings(values: [], nowMicroseconds: 0, timeUUIDs: identifiers)
        bindings.meter = WorkMeter(unitLimit: 1 << 21)
        return bindings
    }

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

    /// Returns a cursor over a replica's page. It is valid until the next call.
    func cursor(over page: ReadPage, isReversed: Bool, isLocal: Bool) -> ReadCursor {
        // A large page gets buffers of its own, which are not kept.
        let source: FragmentCursor =
            page.fragments.count <= 32 << 10 ? fragments : FragmentCursor([], limit: nil, isReversed: false)
        source.restart(page.fragments, isReversed: isReversed, isLocal: isLocal)
        return ReadCursor(sources: [source], isReversed: isReversed)
    }

    /// Locates the bound and the computed values of a request.
    @inline(__always)
    func locate(_ request: FastRequest, _ statement: FastStatement) throws(CQLError) {
        try locateBoundValues(request, statement)
        givenKey = request.partitionKey
        guard statement.computesValues else { return }
        let offset: UInt32 = UInt32(bigEndian: body.loadUnaligned(fromByteOffset: body.count - 4, as: UInt32.self))
        locate(statement.markerCount..<statement.binder.valueCount, at: Int(offset))
    }

    @inline(__always)
    func locateBoundValues(_ request: FastRequest, _ statement: FastStatement) throws(CQLError) {
        body = request.body
        if statement.binder.valueCount > indexMask { makeRoomForAllValues() }
        if request.parameters.hasNames {
            try locateByName(request.parameters, statement.binder)
        } else {
            guard request.parameters.valueCount == statement.markerCount else { throw FastBuffers.valueCountError }
            locate(0..<statement.markerCount, at: request.parameters.valuesOffset)
        }
        if request.version.hasUnsetValues { return }
        // Before v4, every negative length is null.
        for index in 0..<statement.markerCount where !value(index).hasBytes { unsafe values[index] = .null }
    }

    /// Grows `values` to the maximum number in a statement.
    @inline(never)
    private func makeRoomForAllValues() {
        values.deallocate()
        (values, indexMask) = (.allocate(capacity: 1 << 16), 0xFFFF)
    }

    private func locate(_ indexes: Range<Int>, at offset: Int) {
        let (bytes, values): (UnsafeRawBufferPointer, UnsafeMutablePointer<WireValue>) = (body, values)
        var (position, index): (Int, Int) = (offset, indexes.lowerBound)
        require(position >= 0 && indexes.upperBound <= indexMask, "there is room for every value")
        if let base = bytes.baseAddress {
            while index < indexes.upperBound, position <= bytes.count &- 4 {
                let length = Int(Int32(bigEndian: unsafe base.loadUnaligned(fromByteOffset: position, as: Int32.self)))
                unsafe values[index] = WireValue(offset: position &+ 4, byteCount: length)
                position &+= 4 &+ max(0, length)
                index &+= 1
            }
        }
        // Decoding the request has already checked the bounds of every value.
        require(
            index == indexes.upperBound && position <= bytes.count, "every bound value lies in the body of its request")
    }

    /// The last value with a name counts for all markers with that name.
    @inline(never)
    private func locateByName(_ parameters: QueryParameters, _ binder: FastBinder) throws(CQLError) {
        let names: [[UInt8]] = binder.names
        guard names.count * parameters.valueCount <= 10_000 else { throw FastBuffers.valueCountError }
        let missing: WireValue = WireValue(offset: -1, byteCount: .min)
        for index in names.indices { unsafe values[index] = missing }
        var position: Int = parameters.valuesOffset
        for _ in 0..<parameters.valueCount {
            let end: Int =
                position + 2 + Int(UInt16(bigEndian: body.loadUnaligned(fromByteOffset: position, as: UInt16.self)))
            let name: UnsafeRawBufferPointer = UnsafeRawBufferPointer(rebasing: body[(position + 2)..<end])
            var found: WireValue?
            for index in names.indices where names[index].count == name.count && names[index].elementsEqual(name) {
                // Buffers are sized by the request, so no value may be copied twice.
                guard found == nil else { throw FastBuffers.valueCountError }
                locate(index..<(index + 1), at: end)
                found = value(index)
            }
            guard let found else { throw FastBuffers.valueCountError }
            position = found.offset + max(0, found.byteCount)
        }
        for index in names.indices where value(index) == missing { throw FastBuffers.valueCountError }
    }

    /// Copies some of the located values into `bindings`.
    func copyValues(_ indexes: some Sequence<Int>, nowMicroseconds: Int64) {
        bindings.nowMicroseconds = nowMicroseconds
        bindings.meter.reset()
        bindings.values.removeAll(keepingCapacity: true)
        for index in indexes {
            while bindings.values.count < index { bindings.values.append(.unset) }
            let wire: WireValue = value(index)
            bindings.values.append(wire.hasBytes ? .bytes([UInt8](bytes(wire))) : wire.isUnset ? .unset : .null)
        }
    }

    private static var valueCountError: CQLError { .invalid(message: "Invalid amount of bind variables") }

    /// Returns the location of a bound value. `index` must be a marker of the statement last passed through `locate`.
    @inline(__always)
    func value(_ index: Int) -> WireValue { unsafe values[index & indexMask] }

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
        if !encodeSingleKey(statement.singleKey), try !encodePartitionKey(of: statement) { return false }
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

    /// Returns the partition key in the bound list of an IN, if it is valid and the only one.
    func soleKey(of statement: FastStatement) -> UnsafeRawBufferPointer? {
        guard let cell = statement.keyList, case let list = value(Int(cell.source)),
            (1...PartitionKey.maximumByteCount).contains(list.byteCount &- 8)
        else { return nil }
        // The number of elements, and the length of the first.
        let header = UInt64(bigEndian: bytes(list).loadUnaligned(as: UInt64.self))
        let key = UnsafeRawBufferPointer(rebasing: bytes(list)[8...])
        guard header == 1 << 32 | UInt64(key.count) else { return nil }
        if ValueValidator.isPlain(key.bytes, cell.kind) { return key }
        return (try? FastBuffers.check(key.bytes, statement.table.partitionKey[0])) == nil ? nil : key
    }

    @inline(never)
    private func encodePartitionKey(of statement: FastStatement) throws(CQLError) -> Bool {
        let values: [FastValue] = statement.partitionKey
        if values.isEmpty {
            key.write(givenKey.isEmpty ? soleKey(of: statement) ?? givenKey : givenKey)
            return !key.isEmpty
        }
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

    /// Returns the slice between the bounds, under the clustering prefix that is in the buffer. Nil if it is empty or invalid.
    func slice(of keys: FastKeys, _ table: CompiledTable) -> ClusteringSlice? {
        if keys.clustering.count == table.clustering.count { return .row(clustering.array()) }
        if keys.clustering.isEmpty, keys.start == nil, keys.end == nil { return .everything }
        guard let start = encoded(keys.start, isEnd: false), let end = encoded(keys.end, isEnd: true),
            ByteOrder.precedes(start, end)
        else { return nil }
        return ClusteringSlice(start: start, end: end)
    }

    private func encoded(_ bound: FastKeys.Bound?, isEnd: Bool) -> [UInt8]? {
        let prefixByteCount: Int = clustering.count
        defer { clustering.truncate(to: prefixByteCount) }
        if let bound, (try? appendClustering(bound.value)) == nil { return nil }
        if (bound?.isInclusive ?? true) == isEnd { clustering.write(ClusteringBound.afterEverything) }
        return clustering.array()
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
