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

    /// The replicas of one token.
    struct Versions: Equatable {
        /// Before all changes, after each that moves the token, and after all of them.
        var written: [[Int]]
        /// After the changes that have handed the token over.
        var current: [Int]
        var isHandedOver = false
    }

    /// - Parameter areRenamings: whether each change only puts a node in the place of another. One walk of the ring is then
    ///   enough, however many nodes of a rack are being replaced.
    mutating func versions(of token: Token, _ rule: PlacementRule, areRenamings: Bool) -> Versions {
        let before: [Int] = ring(0).replicas(of: token, rule)
        var found = Versions(written: [before], current: before)
        var handedOver: UInt64 = 0
        for index in effects.indices where !areRenamings || before.contains(effects[index].replaced ?? -1) {
            let after: [Int] = replicas(1 << UInt64(index))
            // A change hands a range over for all strategies, although it may move it only under some.
            if after == before { continue }
            found.written.append(after)
            if effects[index].handedOver.contains(token) { handedOver |= 1 << UInt64(index) }
        }
        if effects.count > 1, case let last = replicas(all), last != found.written.last { found.written.append(last) }
        if handedOver != 0 { (found.current, found.isHandedOver) = (replicas(handedOver), true) }
        expensively {
            if areRenamings, effects.count <= 5 {
                require(
                    found == versions(of: token, rule, areRenamings: false), "renaming equals a walk of the new ring")
            }
        }
        return found

        func replicas(_ mask: UInt64) -> [Int] {
            guard areRenamings else { return ring(mask).replicas(of: token, rule) }
            return before.map { node in
                effects.indices.first { mask >> UInt64($0) & 1 != 0 && effects[$0].replaced == node }
                    .map { effects[$0].targets[0].node } ?? node
            }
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
