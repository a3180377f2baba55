/// The binary operators on primitive values (Java Language Specification, 15.17 to 15.22).
enum Operator: String {
    case add = "+"
    case subtract = "-"
    case multiply = "*"
    case divide = "/"
    case remainder = "%"
    case shiftLeft = "<<"
    case shiftRight = ">>"
    case shiftUnsigned = ">>>"
    case and = "&"
    case or = "|"
    case xor = "^"
    case less = "<"
    case lessOrEqual = "<="
    case greater = ">"
    case greaterOrEqual = ">="
    case equal = "=="
    case notEqual = "!="

    enum Family { case arithmetic, shift, bitwise, order, equality }

    var family: Family {
        switch self {
        case .add, .subtract, .multiply, .divide, .remainder: .arithmetic
        case .shiftLeft, .shiftRight, .shiftUnsigned: .shift
        case .and, .or, .xor: .bitwise
        case .less, .lessOrEqual, .greater, .greaterOrEqual: .order
        case .equal, .notEqual: .equality
        }
    }

    /// Returns the type in which the operator is evaluated; nil if it is undefined for these operands.
    func operandType(_ left: Primitive, _ right: Primitive) -> Primitive? {
        if left == .boolean || right == .boolean {
            return left == right && (family == .bitwise || family == .equality) ? .boolean : nil
        }
        if family == .shift || family == .bitwise, !left.isIntegral || !right.isIntegral { return nil }
        return family == .shift ? left.promoted() : left.promoted(with: right)
    }

    func apply(_ left: Value, _ right: Value, as type: Primitive) throws -> Value {
        if type.isFloatingPoint { return apply(left.double, right.double, as: type) }
        let distance: Int = right & (type == .long ? 63 : 31)
        switch self {
        case .add: return type.wrap(left &+ right)
        case .subtract: return type.wrap(left &- right)
        case .multiply: return type.wrap(left &* right)
        case .divide where right == 0, .remainder where right == 0: throw Raised(.arithmetic, "/ by zero")
        case .divide: return right == -1 ? type.wrap(0 &- left) : left / right
        case .remainder: return right == -1 ? 0 : left % right
        case .shiftLeft: return type.wrap(left &<< distance)
        case .shiftRight: return left &>> distance
        case .shiftUnsigned: return type.wrap(Int(bitPattern: left.unsigned(type) &>> UInt(distance)))
        case .and: return left & right
        case .or: return left | right
        case .xor: return left ^ right
        case .less: return (left < right).value
        case .lessOrEqual: return (left <= right).value
        case .greater: return (left > right).value
        case .greaterOrEqual: return (left >= right).value
        case .equal: return (left == right).value
        case .notEqual: return (left != right).value
        }
    }

    /// A double has over twice the precision of a float, so rounding twice gives the correctly rounded float.
    private func apply(_ left: Double, _ right: Double, as type: Primitive) -> Value {
        switch self {
        case .add: type.round(left + right)
        case .subtract: type.round(left - right)
        case .multiply: type.round(left * right)
        case .divide: type.round(left / right)
        case .remainder: left.truncatingRemainder(dividingBy: right).value
        case .less: (left < right).value
        case .lessOrEqual: (left <= right).value
        case .greater: (left > right).value
        case .greaterOrEqual: (left >= right).value
        case .equal: (left == right).value
        default: (left != right).value
        }
    }
}
