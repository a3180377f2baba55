import DataModel
import Primitives

/// The effect of one change or plan on the ring, with nodes given as indexes into a topology's members.
struct RingEffect: Sendable {
    /// Empty for a member that is joining or leaving without a change.
    let changes: [UUID]
    /// The nodes whose tokens change, with their new tokens.
    let targets: [(node: Int, tokens: [Token])]
    /// The index of the replaced node.
    let replaced: Int?
    /// The index of the permanently dead node.
    let dead: Int?
    let handedOver: TokenRanges

    /// Returns the effects of the changes in progress, and of members that join or leave without a change.
    ///
    /// - Parameter indexes: the index of each member.
    static func effects(of changes: [RingChange], on members: [Member], _ indexes: [NodeID: Int]) -> [RingEffect] {
        let groups: [[RingChange]] = changes.filter { !$0.isPlanned }.map { [$0] } + [changes.filter(\.isPlanned)]
        var effects: [RingEffect] = groups.compactMap { (group: [RingChange]) -> RingEffect? in
            guard let change = group.first, indexes[change.node] != nil else { return nil }
            return RingEffect(
                changes: group.map(\.id),
                targets: group.compactMap { part in indexes[part.node].map { ($0, part.tokens) } },
                replaced: change.replaced.flatMap { indexes[$0] }, dead: change.dead.flatMap { indexes[$0] },
                handedOver: change.handedOver)
        }
        for index in members.indices where !changes.contains(where: { $0.node == members[index].id }) {
            let state: MemberState = members[index].state
            guard state == .joining || state == .leaving else { continue }
            effects.append(
                RingEffect(
                    changes: [], targets: [(index, state == .joining ? members[index].tokens : [])], replaced: nil,
                    dead: nil, handedOver: TokenRanges.none))
        }
        return effects
    }
}

/// The rings that the changes in progress lead to, each built on first use.
///
/// A ring is identified by a mask with one bit per effect. A set bit means that the change is applied in that ring.
struct PendingRings {
    let effects: [RingEffect]
    private let members: [Member]
    private let nodes: [RingNode]
    private let datacenterCount: Int
    private var cachedRings: [UInt64: TokenRing] = [:]

    init(_ effects: [RingEffect], members: [Member], nodes: [RingNode], datacenterCount: Int) {
        self.effects = Array(effects.prefix(64))
        self.members = members
        self.nodes = nodes
        self.datacenterCount = datacenterCount
    }

    /// The mask of all changes.
    var all: UInt64 { effects.count == 64 ? .max : (1 << UInt64(effects.count)) &- 1 }

    /// The rings whose replicas receive writes: before all changes, after each one alone, and after all of them.
    var writeMasks: [UInt64] {
        var masks: [UInt64] = [0] + effects.indices.map { 1 << UInt64($0) }
        if effects.count > 1 { masks.append(all) }
        return masks
    }

    /// Returns the mask of the changes that have handed a token over.
    func handedOver(_ token: Token) -> UInt64 {
        effects.indices.reduce(0) { mask, index in
            effects[index].handedOver.contains(token) ? mask | 1 << UInt64(index) : mask
        }
    }

    mutating func ring(_ mask: UInt64) -> TokenRing {
        if let known = cachedRings[mask] { return known }
        var tokens: [[Token]] = members.map { $0.state.isOwner ? $0.tokens : [] }
        for index in effects.indices where mask & 1 << UInt64(index) != 0 {
            for target in effects[index].targets { tokens[target.node] = target.tokens }
            if let replaced = effects[index].replaced { tokens[replaced] = [] }
        }
        var entries: [(token: Token, owner: Int)] = []
        for (owner, owned) in tokens.enumerated() {
            for token in owned { entries.append((token, owner)) }
        }
        let ring = TokenRing(nodes: nodes, datacenterCount: datacenterCount, entries: entries)
        cachedRings[mask] = ring
        return ring
    }
}
