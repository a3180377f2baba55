public import Cluster
import DataModel
import Environment
public import Primitives

/// How the replicas' versions of a row, or of a page of one partition, compare.
public enum RowReadOutcome: Sendable, Equatable {
    /// Enough replicas have the same data to meet the consistency level.
    case agreed
    /// The replicas differ, or one of them failed. The read must be repeated on the general path.
    case unsettled
    /// Too few replicas responded in time. `received` includes this node.
    case timedOut(received: Int, required: Int, hasData: Bool)
}

/// Receives the outcome of a `RowRead`. Called once, on the loop of the read.
public protocol RowReadObserver: AnyObject {
    func rowReadEnded(_ read: RowRead, _ end: RowReadOutcome)
}

/// A fast-path read of a row or a page. The data comes from this node or one replica; other replicas send digests.
///
/// Owned and reused by a `RowReads`. Confined to its loop.
public final class RowRead: ReplyReceiver, DurabilityWaiter, PooledRequest {
    private unowned let reads: RowReads
    var poolIndex = 0
    /// The observer's identifier for this read.
    public internal(set) var tag: UInt64 = 0
    /// The response to send to the client if the replicas agree.
    public var reply = ByteWriter(capacity: 512)
    /// The client's request, kept for a fallback to the general path.
    public var request = ByteWriter(capacity: 256)
    /// The encoded request to the replicas.
    var replicaRequest = ByteWriter(capacity: 256)
    var observer: (any RowReadObserver)?
    var plan: ReplicaPlan?
    /// The replicas whose responses count, and how many are needed.
    var group = ConsistencyRequirement.Group(members: 0, needed: 0)
    var digest = RowDigest(low: 0, high: 0)
    /// For a page, whether it covers the whole request; nil for a row.
    var isPageWhole: Bool?
    /// True if this node does not read its own replica. The first response then sets the digest that the others must match.
    var isFetched = false
    /// If `isFetched`, a bit mask of the replicas that were sent a data request. `fetched` holds the first data.
    private var askedForData: UInt64 = 0
    var fetched = ByteWriter.unallocated()
    /// The part of its buffers that counts toward the memory for reads.
    var countedByteCount: Int = 0
    var agreed: UInt64 = 0
    var asked: UInt64 = 0
    var generation: UInt64 = 0
    var table = UUID(high: 0, low: 0)
    /// The index of the latency estimate for this kind of read.
    var latencyIndex = 0
    var startedNanoseconds: UInt64 = 0
    var isActive = false
    var speculation: SpeculativeRetry = .never
    /// When to send a speculative retry; 0 if not yet computed, `.max` for never.
    var speculatesAtNanoseconds: UInt64 = .max
    /// Whether it has waited for a replica that is far behind, so that its latency is not typical.
    var hasMetLaggard = false

    static let retainedBufferByteCount = 64 << 10

    init(_ reads: RowReads) {
        self.reads = reads
    }

    private func position(_ tag: UInt64) -> Int? {
        isActive && tag >> 6 == generation & (1 << 58 - 1) ? Int(tag & 63) : nil
    }

    public func waitingOperation(_ tag: UInt64) -> WaitingOperation? { position(tag) == nil ? nil : .read }

    public func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) {
        guard let position = position(tag) else { return }
        guard isFetched ? receiveFetched(body, position) : isSame(body) else { return reads.end(self, .unsettled) }
        if recordAgreement(position) { reads.end(self, .agreed) }
    }

    private func isSame(_ body: RawSpan) -> Bool {
        guard let isPageWhole else { return digest.isEncoded(by: body) }
        #if PLANTS
        if InjectedBug.isEnabled(.believeAnyPage) { return true }
        #endif
        return ReadPage.page(body, has: digest, isWhole: isPageWhole)
    }

    private var hasData: Bool { !isFetched || !fetched.isEmpty }
    private var timeoutOutcome: RowReadOutcome {
        .timedOut(received: agreedCount, required: group.needed, hasData: hasData)
    }
    /// The replicas that have not responded, including this node while it waits for its commit log.
    var awaited: UInt64 { asked & ~agreed }
    /// Whether only this node's commit log is awaited, and no peer could stand in for it.
    var isLocalOnly: Bool { !isFetched && group.members == plan?.localBit }
    private var agreedCount: Int { (agreed & group.members).nonzeroBitCount }

    /// Counts a replica that agrees. Returns true once the consistency level is met.
    func recordAgreement(_ position: Int) -> Bool {
        agreed |= 1 &<< UInt64(truncatingIfNeeded: position)
        return agreedCount >= group.needed && hasData
    }

    /// Called when the data that this node read has become durable, or has failed to.
    public func writeEnded(_ tag: UInt64, _ end: DurabilityOutcome) {
        guard let position = position(tag) else { return }
        switch end {
        case .durable: if recordAgreement(position) { reads.end(self, .agreed) }
        case .failed: reads.end(self, .unsettled)
        case .timedOut: reads.end(self, timeoutOutcome)
        }
    }

    public func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        guard position(tag) != nil else { return }
        guard case .timedOut = failure else { return reads.end(self, .unsettled) }
        reads.end(self, timeoutOutcome)
    }
}

/// Reads for which the coordinator is not a replica.
extension RowRead {
    /// Marks the request as a data or digest request. The first replica is asked for data, and so is a speculative one
    /// if no data has arrived.
    func setRequestKind(_ position: Int, isSpeculative: Bool) {
        if asked == 0 { askedForData = 0 }
        let wantsData: Bool = askedForData == 0 || isSpeculative && !hasData
        if wantsData { askedForData |= 1 &<< UInt64(truncatingIfNeeded: position) }
        if isPageWhole == nil {
            replicaRequest.overwrite(wantsData ? RowRequest.wantsRow : 0, at: replicaRequest.count - 1)
        } else {
            PageRequest.overwrite(isDigest: !wantsData, in: &replicaRequest)
        }
    }

    /// Returns whether a response matches the earlier ones. A response that lacks requested data does not.
    private func receiveFetched(_ body: RawSpan, _ position: Int) -> Bool {
        let start: Int = isPageWhole == nil ? 0 : ReadPage.digestOffset
        guard body.byteCount >= start + 16 else { return false }
        if agreed == 0 {
            digest = RowDigest(body.extracting(start..<(start + 16)))
            if isPageWhole != nil { isPageWhole = ReadPage.isWhole(body) }
        }
        var isAgreed: Bool = isPageWhole == nil ? digest.isEncoded(by: body.extracting(0..<16)) : isSame(body)
        #if PLANTS
        if InjectedBug.isEnabled(.believeFetchedRow) { isAgreed = true }
        #endif
        guard isAgreed else { return false }
        guard askedForData >> UInt64(position) & 1 != 0, !hasData else { return true }
        guard reads.reserve(body.byteCount, for: self) else { return false }
        fetched.write(body)
        return body.byteCount > 16
    }

    /// The keys of the agreed row, and its body if it exists. Valid only during the observer's callback.
    package var fetchedRow:
        (key: UnsafeRawBufferPointer, clustering: UnsafeRawBufferPointer, body: UnsafeRawBufferPointer?)
    {
        let (keys, response) = (RowRequest.keys(of: replicaRequest.unsafeBytes), fetched.unsafeBytes)
        return (keys.key, keys.clustering, response[16] == 0 ? nil : UnsafeRawBufferPointer(rebasing: response[17...]))
    }

    /// Decodes the agreed page. Valid only during the observer's callback.
    package func fetchedPage() throws(DecodingError) -> ReadPage {
        let bytes: UnsafeRawBufferPointer = fetched.unsafeBytes
        return try ReadPage(decoding: bytes.bytes)
    }
}
