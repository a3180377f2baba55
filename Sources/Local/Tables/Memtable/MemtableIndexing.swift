package import Primitives

/// Keeps the secondary index entries for the rows of one memtable. It is confined to the shard's event loop.
package protocol MemtableIndexing: AnyObject {
    /// The memory that the entries use.
    var byteCount: Int { get }

    /// Indexes a mutation of any shape.
    func add(_ mutation: RawSpan, _ rowKey: inout ByteWriter) throws(DecodingError)

    /// Indexes a mutation of a single plain row.
    func add(_ row: SingleRowMutation, _ mutation: UnsafeRawBufferPointer, _ rowKey: inout ByteWriter)
        throws(DecodingError)
}
