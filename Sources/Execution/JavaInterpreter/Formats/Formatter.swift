import DataModel

/// One format specifier of `String.format`: `%[index$][flags][width][.precision]conversion`.
struct Formatter {
    static let methods: [Native] = [
        Native(
            "static String format(String, Object...); static String format(Locale, String, Object...)",
            .interprets(check)
        ) { call in
            let isNullArray: Bool = call[call.count - 1] == .null
            let (format, arguments): (Text, [Value]) = (
                try call.text(call.count - 2), isNullArray ? [] : try call.elements(call.count - 1)
            )
            var next: Int = 0
            let text: Text = try expand(format, on: call.machine) { specifier in
                if isNullArray { return try specifier.format(.null, on: call.machine) }
                if specifier.argument == nil { next += 1 }
                guard case let index = (specifier.argument ?? next) - 1, arguments.indices.contains(index) else {
                    throw Raised(.missingFormatArgument, "Format specifier '%\(specifier.conversion)'")
                }
                return try specifier.format(arguments[index], on: call.machine)
            }
            return try call.string(text)
        }
    ]

    private var argument: Int?
    private var flags: [Unicode.Scalar] = []
    private let width: Int
    private var precision: Int?
    private let conversion: Unicode.Scalar

    private init(_ format: Text, _ index: inout Int) throws {
        var end: Int = index
        let start: Int = index - 1
        if let number = format.number(at: &end), format.scalar(end) == "$" { (argument, index) = (number, end + 1) }
        while format.scalar(index).isAny(of: "-+ 0,#(<"), !flags.contains(format.scalar(index)) {
            flags.append(format.scalar(index))
            index += 1
        }
        width = format.number(at: &index) ?? 0
        if format.scalar(index) == ".", format.scalar(index + 1).isDigit {
            index += 1
            precision = format.number(at: &index)
        }
        conversion = format.scalar(index)
        index += 1
        guard conversion.isAny(of: "sSbBcCdxXofeEgGaAhHtTn%") else {
            throw Raised(.unknownFormatConversion, "Conversion = '\(conversion)'")
        }
        let written: String = Text(format[start..<index]).string
        if conversion.isAny(of: "gGaAhHtT") || flags.contains(where: { $0.isAny(of: "#(<") }) {
            throw Unsupported("The format \(written)")
        }
        let allowed: StaticString = conversion.isAny(of: "dfeE") ? "-+ 0," : conversion.isAny(of: "xXo") ? "-0" : "-"
        guard flags.allSatisfy({ $0.isAny(of: allowed) }), flags.count(where: { $0.isAny(of: "-0") }) <= min(1, width),
            precision == nil || conversion.isAny(of: "sSbBfeE")
        else { throw Raised(.illegalFormat, written) }
    }

    private static func check(_ format: Text, on machine: Machine) throws {
        _ = try expand(format, on: machine) { _ in [] }
    }

    private static func expand(_ format: Text, on machine: Machine, argument: (Formatter) throws -> Text) throws -> Text
    {
        var (text, index): (Text, Int) = ([], 0)
        try machine.spend(format.count)
        while let mark = format[index...].firstIndex(of: 37) {
            text += format[index..<mark]
            index = mark + 1
            let specifier = try Formatter(format, &index)
            try machine.spend(100 + specifier.width)
            var part: Text =
                specifier.conversion == "n"
                ? Text("\n") : specifier.conversion == "%" ? Text("%") : try argument(specifier)
            if specifier.conversion.isAny(of: "SBCXE") {
                try machine.spend(10 * part.count)
                part = part.changingCase(toUpper: true)
            }
            let padding = Text(repeating: 32, count: max(0, specifier.width - part.count))
            try machine.append(specifier.flags.contains("-") ? part + padding : padding + part, to: &text)
        }
        return text + format[index...]
    }

    private func format(_ value: Value, on machine: Machine) throws -> Text {
        if conversion.isAny(of: "bB"), machine.find(value)?.type != .boolean {
            return Text(try machine.describe((value != .null).value, as: .boolean).prefix(precision ?? .max))
        }
        guard let object = machine.find(value), !conversion.isAny(of: "sSbB") else {
            let text: Text = try machine.describe(value)
            try machine.spend(text.count / 16)
            return Text(text.prefix(precision ?? .max))
        }
        let type: Primitive = object.type.primitive ?? .boolean
        let bits: Value = (object as? BoxObject)?.value ?? 0
        let isInteger: Bool = type.isIntegral && type != .char || object.type == .bigInteger
        if conversion == "d", isInteger { return try decorated(machine.describe(value), on: machine) }
        if conversion.isAny(of: "xXo"), isInteger {
            if object.type == .bigInteger { throw Unsupported("The format %\(conversion) for a BigInteger") }
            return try decorated(Text(String(bits.unsigned(type), radix: conversion == "o" ? 8 : 16)), on: machine)
        }
        if conversion.isAny(of: "cC"), type.widens(to: .int), bits >= 0, bits <= 0x10FFFF {
            return Text(codePoint: bits)
        }
        if conversion.isAny(of: "feE"), type.isFloatingPoint { return try format(double: bits.double, on: machine) }
        if conversion.isAny(of: "feE"), object.type == .bigDecimal, let number = object as? BigNumberObject {
            return try format(number.decimal.magnitude, isNegative: number.unscaled.isNegative, on: machine)
        }
        throw Raised(.illegalFormatConversion, "\(conversion) != \(object.type.name)")
    }

    /// Java rounds the digits that it would print, not the exact value.
    private func format(double number: Double, on machine: Machine) throws -> Text {
        guard number.isFinite else {
            return try (number > 0 ? positiveSign : []) + machine.describe(number.value, as: .double)
        }
        var decimal: DecimalValue = .zero
        if number != 0 {
            let digits = try FloatingPointDigits(number.magnitude, as: .double, isForFormatter: true, on: machine)
            decimal = DecimalValue(
                BigInteger(text: digits.text) ?? .zero, scale: digits.text.utf8.count - digits.exponent)
        }
        return try format(decimal, isNegative: number.sign == .minus, on: machine)
    }

    private func format(_ magnitude: DecimalValue, isNegative: Bool, on machine: Machine) throws -> Text {
        let (math, places): (BigMath, Int) = (BigMath(machine: machine), precision ?? 6)
        var (number, suffix): (DecimalValue, String) = (magnitude, "")
        if conversion != "f" {
            number = try math.rounded(number, digitCount: places + 1, .halfUp)
            let exponent: Int = try math.precision(number) - 1 - number.scale
            number = DecimalValue(number.unscaled, scale: number.scale + exponent)
            suffix = "e\(exponent < 0 ? "-" : "+")\(abs(exponent) < 10 ? "0" : "")\(abs(exponent))"
        }
        let digits: String = try math.plainText(math.rescaled(number, to: places, .halfUp))
        return try decorated(Text("\(isNegative ? "-" : "")\(digits)\(suffix)"), on: machine)
    }

    private var positiveSign: Text { Text(flags.contains("+") ? "+" : flags.contains(" ") ? " " : "") }

    /// Adds the sign, the grouping and the leading zeros that the flags ask for.
    private func decorated(_ number: Text, on machine: Machine) throws -> Text {
        try machine.spend(number.count)
        let start: Int = (number.scalar(0) == "-").value
        let sign: Text = start == 1 ? Text("-") : positiveSign
        let point: Int = flags.contains(",") ? number.firstIndex(of: 46) ?? number.count : 0
        var digits: Text = []
        for index in start..<number.count {
            if index > start, index < point, (point - index) % 3 == 0 { digits.append(44) }
            digits.append(number[index])
        }
        let zeroCount: Int = flags.contains("0") ? width - sign.count - digits.count : 0
        return sign + Text(zeros(zeroCount)) + digits
    }
}
