/// The receiver and the arguments of a library call. The accessors take an argument's index, or none for the receiver.
/// An argument that the overload does not have reads as 0 or null.
struct Call {
    static let receiver: Int = 7

    unowned(unsafe) let machine: Machine
    unowned(unsafe) let method: Method
    var arguments: SIMD8<Value> = SIMD8<Value>()

    /// The caller must keep the machine and the method alive.
    init(machine: Machine, method: Method, this: Value = .null) {
        self.machine = machine
        self.method = method
        arguments[Call.receiver] = this
    }

    func run() throws -> Value {
        guard method.isStatic || this != .null else {
            throw Raised(
                .nullPointer, "Cannot invoke \"\(method.owner.name).\(method.name)()\" because the value is null")
        }
        try machine.spend(6)
        return try method.native.body(self)
    }

    subscript(index: Int) -> Value { arguments[index] }

    var this: Value { arguments[Call.receiver] }
    @inline(never) var count: Int { method.parameters.count }
    @inline(never) var variant: Int { method.variant }
    /// The type of the first parameter, if that is primitive.
    @inline(never) var operandType: Primitive { method.parameters.first?.primitive ?? .int }
    @inline(never) var resultType: Primitive { method.result.unboxed ?? .int }

    /// Returns an argument that only some overloads have, or nil.
    @inline(never) func optional(_ index: Int) -> Value? { index < count ? self[index] : nil }

    @inline(never)
    func object<Object: JavaObject>(_ type: Object.Type, _ index: Int = receiver) throws -> Object {
        try machine.object(self[index], as: type)
    }

    @inline(never) func text(_ index: Int = receiver) throws -> Text { try machine.text(self[index]) }

    /// Returns a string argument, charging `stepsEach` per character for slow operations.
    @inline(never)
    func text(_ index: Int = receiver, stepsEach: Int) throws -> Text {
        let text: Text = try text(index)
        try spend(10 + text.count * stepsEach)
        return text
    }

    @inline(never) func array(_ index: Int) throws -> ArrayObject { try machine.array(self[index]) }
    @inline(never) func list(_ index: Int = receiver) throws -> ListObject { try object(ListObject.self, index) }
    @inline(never) func map(_ index: Int = receiver) throws -> MapObject { try object(MapObject.self, index) }
    @inline(never) func collection(_ index: Int = receiver) throws -> CollectionObject {
        try object(CollectionObject.self, index)
    }
    @inline(never) func constant(_ index: Int = receiver) throws -> Int {
        try object(ConstantObject.self, index).number
    }

    /// The elements of a collection or an array.
    @inline(never)
    func elements(_ index: Int = receiver) throws -> [Value] {
        try (machine.find(self[index]) as? ArrayObject)?.elements(on: machine)
            ?? collection(index).elements(on: machine)
    }

    /// Formats an argument as `String.valueOf` does.
    @inline(never)
    func described(_ index: Int) throws -> Text {
        let type: JavaType = method.parameters[index]
        return try type.element == nil
            ? machine.describe(self[index], as: type.primitive) : elements(index).map { $0.char }
    }

    @inline(never) func spend(_ stepCount: Int) throws { try machine.spend(stepCount) }
    @inline(never) func new(_ object: JavaObject) throws -> Value { try machine.new(object) }
    @inline(never) func string(_ text: Text) throws -> Value { try machine.string(text) }

    /// The object of a field such as `RoundingMode.UP`.
    func enumConstant() throws -> Value {
        try new(ConstantObject(method.result.javaClass ?? method.owner, name: method.name, number: variant))
    }
}
