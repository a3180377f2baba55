/// An exception from an operator or the library. It becomes a heap object only if the body catches it.
struct Raised: Error {
    let type: JavaClass
    let message: String?

    init(_ type: JavaClass, _ message: String? = nil) {
        self.type = type
        self.message = message
    }

    @inline(never)
    static func check(index: Int, count: Int, _ type: JavaClass) throws {
        guard index >= 0, index < count else { throw Raised(type, "Index \(index) out of bounds for length \(count)") }
    }

    @inline(never)
    static func range(_ start: Int, _ end: Int, count: Int, _ type: JavaClass) throws -> Range<Int> {
        guard start >= 0, start <= end, end <= count else {
            throw Raised(type, "begin \(start), end \(end), length \(count)")
        }
        return start..<end
    }
}

/// An exception object in flight.
struct Thrown: Error {
    let exception: Value
}

final class ExceptionObject: JavaObject {
    let message: Value
    let cause: Value

    init(_ type: JavaClass, message: Value, cause: Value) {
        self.message = message
        self.cause = cause
        super.init(type)
    }

    override var references: [Value] { [message, cause] }

    override func describe(on machine: Machine) throws -> Text? {
        try machine.spend(60)
        return message == .null ? Text(type.name) : try Text(type.name + ": ") + machine.text(message)
    }
}

extension Machine {
    /// A message must fit into an error frame.
    private static let maximumMessageLength: Int = 4_096

    /// Returns the exception object for an error. Rethrows errors that a body may not catch, such as an exceeded limit.
    func catchable(_ error: any Error) throws -> Value {
        if error is JavaFailure { throw error }
        try spend(150)
        if let thrown = error as? Thrown { return thrown.exception }
        guard let raised = error as? Raised else { throw error }
        try spend(raised.message?.utf8.count ?? 0)
        return try new(
            ExceptionObject(raised.type, message: raised.message.map { try string(Text($0)) } ?? .null, cause: .null))
    }

    /// Converts the error that ended a call into the failure reported to the caller.
    func failure(_ error: any Error) -> JavaFailure {
        if let failure = error as? JavaFailure { return failure }
        let (type, message): (JavaClass, Text?)
        if let raised = error as? Raised {
            (type, message) = (raised.type, raised.message.map { Text($0) })
        } else if let thrown = error as? Thrown, let exception = find(thrown.exception) as? ExceptionObject {
            (type, message) = (exception.type, (find(exception.message) as? TextObject)?.text)
        } else {
            // The data model's errors are about malformed values.
            (type, message) = (error is Unsupported ? .unsupportedOperation : .invalidType, Text("\(error)"))
        }
        return .exception(
            className: type.name, message: message.map { Text($0.prefix(Machine.maximumMessageLength)).string })
    }
}
