import Primitives
import SimulatedHost

/// A fault of the object store. None of them loses or changes a stored object.
package enum ObjectStoreFault: Sendable, Equatable {
    case unreachable
    case unreachableFrom(machine: String)
    /// Requests fail, before or after their effect.
    case failing(probability: Double)
    case truncatedReads(probability: Double)

    static func drawn(_ generator: inout SeededGenerator, nodeCount: Int) -> ObjectStoreFault {
        let machine: String = "node\(1 + generator.below(nodeCount))"
        let probability: Double = generator.pick([0.05, 0.2, 0.5])
        return generator.pick([
            .unreachable, .unreachableFrom(machine: machine), .failing(probability: probability),
            .truncatedReads(probability: probability),
        ])
    }

    func set(isActive: Bool, in faults: inout SimulatedObjects.Faults) {
        switch self {
        case .unreachable: faults.isUnreachable = isActive
        case .unreachableFrom(let machine):
            if isActive { faults.unreachableFrom.insert(machine) } else { faults.unreachableFrom.remove(machine) }
        case .failing(let probability):
            faults.failureBeforeEffectProbability = isActive ? probability / 2 : 0
            faults.failureAfterEffectProbability = faults.failureBeforeEffectProbability
        case .truncatedReads(let probability): faults.truncatedReadProbability = isActive ? probability : 0
        }
    }
}
