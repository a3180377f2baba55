package import Environment
import Primitives
import Synchronization

/// This node's history, and for each other member the one process that counts as that member.
///
/// Every handshake asks it, on any loop. Its file is described in docs/formats/metadata.md.
package final class MemberRegister: Sendable {
    /// Where a member's process listens, and how far it has come.
    package struct Entry: Equatable, Sendable {
        package var address: SocketAddress
        /// Nil if the member has never presented a history to this node.
        package var position: HistoryPosition?
    }

    private struct State {
        var history: DiskHistory
        var entries: [NodeID: Entry]
        var storedEntries: [NodeID: Entry] = [:]
        /// The other members, with their addresses in the metadata.
        var peers: [NodeID: SocketAddress] = [:]
        var isActive: Bool = false
        var challengers: [NodeID: SocketAddress] = [:]
        /// The challengers that have run beside their member. They must not take over at its next restart.
        var copies: [NodeID: Set<SocketAddress>] = [:]

        func entry(of node: NodeID) -> Entry? { peers[node].map { entries[node] ?? Entry(address: $0) } }
    }

    /// `MLMR`.
    private static let magic: UInt32 = 0x4D4C_4D52
    private static let version: UInt8 = 1

    private let local: NodeID
    private let record: DurableRecord
    private let state: Mutex<State>

    /// Loads the register and durably begins a new run.
    package init(of local: NodeID, directory: String, host: Host) async throws(MetadataError) {
        let record: DurableRecord = DurableRecord(
            disk: host.disk, directory: directory, name: "members", magic: MemberRegister.magic)
        var saved: State?
        do throws(MetadataError) {
            saved = try await record.load().flatMap { try? MemberRegister.decode($0) }
        } catch {
            // Without its history the node is behind its peers' records, and heals.
            guard case .corrupt = error else { throw error }
        }
        let history: DiskHistory = DiskHistory(run: host.entropy.next(), after: saved?.history)
        self.local = local
        self.record = record
        self.state = Mutex(State(history: history, entries: saved?.entries ?? [:]))
        try await store(history)
    }

    // MARK: This node

    /// Always durable, so that no crash leaves the node behind what it has told its peers.
    package var history: DiskHistory { state.withLock { $0.history } }

    /// Whether this process acts as the member. Until then it has only connections for single requests.
    package var isActive: Bool { state.withLock { $0.isActive } }

    package func activate() { state.withLock { $0.isActive = true } }

    package func claim(at address: SocketAddress) -> MemberClaim {
        state.withLock { MemberClaim(history: $0.history, address: address, isBinding: $0.isActive) }
    }

    /// Moves to a new position, durably. Calls of this method and of `save` must not overlap.
    package func advance(past others: [HistoryPosition]) async throws(MetadataError) {
        var next: DiskHistory = history
        next.advance(past: others)
        try await store(next)
    }

    // MARK: Other members

    /// Sets the members, and forgets all other nodes.
    package func setMembers(_ members: [Member]) {
        var peers: [NodeID: SocketAddress] = [:]
        for member in members where member.state != .left && member.id != local { peers[member.id] = member.internode }
        state.withLock { state in
            state.peers = peers
            state.entries = state.entries.filter { peers[$0.key] != nil }
        }
    }

    /// The other members, sorted.
    package var peers: [NodeID] { state.withLock { $0.peers.keys.sorted() } }

    /// Nil for a node that is not another member.
    package func entry(of node: NodeID) -> Entry? { state.withLock { $0.entry(of: node) } }

    /// Returns where a member was last seen, and where the metadata has it.
    package func addresses(of node: NodeID) -> [SocketAddress] {
        state.withLock { [$0.entries[node]?.address, $0.peers[node]].compactMap(\.self) }
    }

    /// Records a process as the member, if that needs no further evidence. Returns whether it may connect.
    ///
    /// - Parameters:
    ///   - history: nil for release 1.20 and earlier, which cannot be checked.
    ///   - vacated: an entry whose process is known not to respond at its address.
    func admit(_ node: NodeID, _ history: DiskHistory?, at address: SocketAddress, vacated: Entry? = nil) -> Bool {
        state.withLock { state in
            guard var entry = state.entry(of: node) else { return node != local }
            if let history, let known = entry.position, known.run == history.current.run {
                entry.position?.sequence = max(known.sequence, history.current.sequence)
            } else if let history {
                guard entry.address == address || entry == vacated, entry.position.map(history.contains) != false
                else { return false }
                entry = Entry(address: address, position: history.current)
            } else if entry.address == address || entry == vacated || entry.position == nil {
                entry.address = address
            } else {
                if state.copies[node]?.contains(address) != true { state.challengers[node] = address }
                return false
            }
            state.entries[node] = entry
            return true
        }
    }

    /// Admits the processes of release 1.20 that were refused at a new address, if the old one is vacant. They send no claims.
    package func admitChallengers(unless isRunning: (NodeID, SocketAddress) async -> Bool) async {
        let challengers: [NodeID: SocketAddress] = state.withLock { exchange(&$0.challengers, with: [:]) }
        for (node, address) in challengers.sorted(by: { $0.key < $1.key }) {
            guard let entry = entry(of: node) else { continue }
            if await isRunning(node, entry.address) {
                state.withLock { _ = $0.copies[node, default: []].insert(address) }
            } else {
                _ = admit(node, nil, at: address, vacated: entry)
            }
        }
    }

    /// Makes the entries durable, if they have changed.
    package func save() async throws(MetadataError) {
        if state.withLock({ $0.entries != $0.storedEntries }) { try await store(history) }
    }

    // MARK: The file

    private func store(_ history: DiskHistory) async throws(MetadataError) {
        let entries: [NodeID: Entry] = state.withLock { $0.entries }
        var writer: ByteWriter = ByteWriter()
        writer.write(MemberRegister.version)
        history.write(to: &writer)
        for (node, entry) in entries.sorted(by: { $0.key < $1.key }) {
            guard let position = entry.position else { continue }
            writer.write(node.uuid.bytes)
            MemberCodec.write(entry.address, to: &writer)
            position.write(to: &writer)
        }
        try await record.store(writer.array())
        state.withLock { ($0.history, $0.storedEntries) = (history, entries) }
    }

    private static func decode(_ bytes: [UInt8]) throws(DecodingError) -> State {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        guard try reader.readUInt8() == version else { throw .invalid(offset: 0, what: "its version is unknown") }
        var state: State = State(history: try DiskHistory(&reader), entries: [:])
        while !reader.isAtEnd {
            let node: NodeID = NodeID(try reader.readUUID())
            state.entries[node] = Entry(
                address: try MemberCodec.address(&reader), position: try HistoryPosition.read(&reader))
        }
        return state
    }
}
