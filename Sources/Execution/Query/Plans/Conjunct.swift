/// One operand of an AND: a single condition, or an OR of further ANDs. An array of conjuncts is their AND.
package enum Conjunct<Leaf: Sendable>: Sendable {
    case one(Leaf)
    case any([[Conjunct]])

    var leaves: [Leaf] {
        switch self {
        case .one(let leaf): [leaf]
        case .any(let alternatives): alternatives.joined().flatMap(\.leaves)
        }
    }

    var leaf: Leaf? { if case .one(let leaf) = self { leaf } else { nil } }

    func holds(_ test: (Leaf) throws -> Bool) rethrows -> Bool {
        switch self {
        case .one(let leaf): try test(leaf)
        case .any(let alternatives): try alternatives.contains { try $0.allSatisfy { try $0.holds(test) } }
        }
    }

    /// Replaces each leaf. Nil stands for a condition that always holds, in the result too.
    func relaxed<Other>(_ transform: (Leaf) throws -> Other?) rethrows -> Conjunct<Other>? {
        switch self {
        case .one(let leaf): return try transform(leaf).map { .one($0) }
        case .any(let alternatives):
            let relaxed: [[Conjunct<Other>]] = try alternatives.map { try $0.compactMap { try $0.relaxed(transform) } }
            return relaxed.contains(where: \.isEmpty) ? nil : .any(relaxed)
        }
    }
}
