import Coordination
import DataModel
import Environment
package import Primitives

/// Keeps the proposals that one loop has decoded recently. A round meets the same value in its messages, and in the stored state
/// at each phase.
///
/// An entry counts only if its encoding equals the bytes at hand. Nothing therefore has to invalidate it, whatever streaming,
/// truncation or expiry do to the state.
package final class ProposalCache {
    private var encodings: [[UInt8]] = Array(repeating: [], count: ProposalCache.slotCount)
    private var values: [PaxosProposal?] = Array(repeating: nil, count: ProposalCache.slotCount)

    private static var slotCount: Int { internalLimit(256, small: 2) }
    private static var byteLimit: Int { 2 << 10 }

    package init() {}

    /// The same as `PaxosProposal.init(from:)`.
    package func decode(from reader: inout ByteReader) throws(DecodingError) -> PaxosProposal {
        let rest: UnsafeRawBufferPointer = reader.rest.unsafeBytes
        guard rest.count >= Ballot.byteCount else { return try PaxosProposal(from: &reader) }
        // The last byte of a ballot is random.
        let slot: Int = Int(rest[Ballot.byteCount - 1]) % encodings.count
        // An encoding says where it ends, so a proposal that starts with another one is that one.
        if case let count = encodings[slot].count, count <= rest.count, let value = values[slot],
            encodings[slot].withUnsafeBytes({
                ByteOrder.compare($0, UnsafeRawBufferPointer(rebasing: rest[..<count])) == 0
            })
        {
            try reader.skip(count)
            return value
        }
        let start: Int = reader.offset
        let value: PaxosProposal = try PaxosProposal(from: &reader)
        if case let count = reader.offset - start, count <= ProposalCache.byteLimit {
            encodings[slot].removeAll(keepingCapacity: true)
            encodings[slot].append(contentsOf: UnsafeRawBufferPointer(rebasing: rest[..<count]))
            values[slot] = value
        }
        return value
    }
}

extension PaxosProposal {
    init(from reader: inout ByteReader, _ cache: ProposalCache?) throws(DecodingError) {
        self = if let cache { try cache.decode(from: &reader) } else { try PaxosProposal(from: &reader) }
    }
}
