/// The definite assignment state of local variables at one point (Java Language Specification, chapter 16).
///
/// Both sets are empty at unreachable points, so that paths always merge by union.
struct Flow {
    var possiblyUnassigned: Set<Int> = []
    var possiblyAssignedFinals: Set<Int> = []

    @inline(never)
    func merged(with other: Flow) -> Flow {
        Flow(
            possiblyUnassigned: possiblyUnassigned.union(other.possiblyUnassigned),
            possiblyAssignedFinals: possiblyAssignedFinals.union(other.possiblyAssignedFinals))
    }
}

/// The state shared by the statement and expression compilers while they walk a body.
final class Scope {
    final class Variable {
        let name: String
        let type: JavaType
        let slot: Int
        var isFinal: Bool = false
        /// Whether the variable was declared without a value.
        var isBlank: Bool = false
        var constant: Operand?
        /// For a catch parameter: the checked exceptions that it can hold.
        var caught: [JavaClass]?

        init(name: String, type: JavaType, slot: Int) {
            self.name = name
            self.type = type
            self.slot = slot
        }
    }

    var position: Position = Position()
    var flow: Flow = Flow()
    /// Checked exceptions that no catch clause has handled yet.
    var unhandled: [(type: JavaClass, position: Position)] = []
    var readsClock: Bool = false
    var usesRandomness: Bool = false
    private(set) var variables: [Variable] = []
    private(set) var slotCount: Int = 0
    /// The slots of all assignments to final variables so far.
    private(set) var finalAssignments: [Int] = []
    /// Evaluates constant expressions, and limits their total cost.
    let machine: Machine = Machine(slotCount: 0, context: JavaCallContext(), signature: nil)
    private var declarationCount: Int = 0
    private var internedSlots: [Text: Int] = [:]
    private let stepLimit: Int
    private var chargedStepCount: Int = 0
    /// The size of the largest flow so far.
    private var peakFlowCount: Int = 0

    init(stepLimit: Int) {
        self.stepLimit = stepLimit
    }

    /// The estimated work so far, in the steps of `JavaLimits`.
    var stepCount: Int { chargedStepCount + machine.stepCount }

    /// Counts compilation work. The limit is checked at the next statement or expression.
    func charge(_ count: Int) { chargedStepCount += count }

    /// Charges for statements, expressions or jumps. Each can look up a variable and merge flows.
    func visit(count: Int = 1) throws {
        peakFlowCount = max(peakFlowCount, flow.possiblyUnassigned.count + flow.possiblyAssignedFinals.count)
        charge(count * (20 + variables.count / 2 + 4 * peakFlowCount))
        try checkSteps()
    }

    @inline(never)
    func checkSteps() throws {
        guard stepCount <= stepLimit else {
            throw error("The body takes more than \(stepLimit) steps to compile; simplify or split it")
        }
    }

    @inline(never)
    func error(_ message: String) -> JavaCompileError { position.error(message) }

    func newSlot() -> Int {
        slotCount += 1
        return slotCount - 1
    }

    func variable(_ name: String) -> Variable? { variables.last { $0.name == name } }

    func declare(_ name: String, type: JavaType) throws -> Variable {
        guard variable(name) == nil else { throw error("Duplicate local variable \(name)") }
        declarationCount += 1
        guard declarationCount <= JavaLimits.maximumVariableCount else {
            throw error("The body has more than \(JavaLimits.maximumVariableCount) variables")
        }
        let variable = Variable(name: name, type: type, slot: newSlot())
        variables.append(variable)
        return variable
    }

    func close(keeping count: Int) { variables.removeLast(variables.count - count) }

    func assign(_ variable: Variable) throws {
        if variable.isFinal {
            guard variable.isBlank, flow.possiblyAssignedFinals.insert(variable.slot).inserted else {
                throw error("The final local variable \(variable.name) may already have been assigned")
            }
            finalAssignments.append(variable.slot)
        }
        variable.caught = nil
        flow.possiblyUnassigned.remove(variable.slot)
    }

    /// A string constant. Equal constants are the same object.
    func string(_ text: Text) throws -> Operand {
        guard text.count <= JavaLimits.maximumSourceLength else { throw error("The string constant is too long") }
        try machine.spend(text.count)
        return Operand(.string, text: text, run: interned(Text("\"") + text) { try $0.string(text) })
    }

    /// Returns code that creates an object on first use in a call, and caches it in a slot.
    func interned(_ key: Text, create: @escaping Code) -> Code {
        let slot: Int = internedSlots[key] ?? newSlot()
        internedSlots[key] = slot
        return { machine in
            if machine.slots[slot] == .null { machine.slots[slot] = try create(machine) }
            return machine.slots[slot]
        }
    }
}
