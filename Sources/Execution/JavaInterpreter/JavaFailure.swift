/// Why a call failed.
package enum JavaFailure: Error, Hashable, Sendable, CustomStringConvertible {
    /// An exception that the body did not catch, with the qualified name of its class.
    case exception(className: String, message: String?)
    case limitExceeded(String)

    package var description: String {
        switch self {
        case .exception(let className, let message): message.map { "\(className): \($0)" } ?? className
        case .limitExceeded(let message): message
        }
    }
}

/// Why a body is not valid Java, or not in the supported subset. Lines and columns count from 1.
package struct JavaCompileError: Error, Hashable, Sendable, CustomStringConvertible {
    package let line: Int
    package let column: Int
    package let message: String

    package var description: String { "Java source compilation failed:\nLine \(line): \(message) (column \(column))\n" }
}

/// A string has a valid pattern, format or name that the library does not implement. A body cannot catch this error.
struct Unsupported: Error, CustomStringConvertible {
    let description: String

    init(_ construct: String) {
        description = "\(construct) is not supported in user-defined functions"
    }
}
