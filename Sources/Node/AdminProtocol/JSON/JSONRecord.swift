package import DataModel

/// A value of the admin interface, which is sent as JSON.
package protocol Report: Sendable, Equatable {
    var json: JSONValue { get }

    /// - Throws: if a member is missing or has the wrong type. Unknown members are ignored.
    init(json: JSONValue) throws(MalformedReport)
}

/// Why a JSON value could not be decoded as a report.
package struct MalformedReport: Error, Equatable, Sendable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) {
        self.description = description
    }
}

/// Reads the members of a JSON object by their names.
package struct JSONRecord {
    private let members: [JSONValue.Member]

    package init(_ json: JSONValue) throws(MalformedReport) {
        guard case .object(let members) = json else { throw MalformedReport("An object is missing.") }
        self.members = members
    }

    /// The value of a member, or nil if it is missing or null.
    package subscript(name: String) -> JSONValue? {
        guard let value = members.last(where: { $0.name == name })?.value, value != .null else { return nil }
        return value
    }

    package func text(_ name: String) throws(MalformedReport) -> String {
        guard case .string(let text)? = self[name] else { throw typeMismatch(name, "a string") }
        return text
    }

    package func optionalText(_ name: String) throws(MalformedReport) -> String? {
        self[name] == nil ? nil : try text(name)
    }

    package func integer(_ name: String) throws(MalformedReport) -> Int {
        guard case .number(let digits)? = self[name], let number = Int(digits) else {
            throw typeMismatch(name, "an integer")
        }
        return number
    }

    package func optionalInteger(_ name: String) throws(MalformedReport) -> Int? {
        self[name] == nil ? nil : try integer(name)
    }

    package func decimal(_ name: String) throws(MalformedReport) -> Double {
        guard case .number(let digits)? = self[name], let number = Double(digits) else {
            throw typeMismatch(name, "a number")
        }
        return number
    }

    package func optionalDecimal(_ name: String) throws(MalformedReport) -> Double? {
        self[name] == nil ? nil : try decimal(name)
    }

    package func boolean(_ name: String) throws(MalformedReport) -> Bool {
        guard case .boolean(let value)? = self[name] else { throw typeMismatch(name, "true or false") }
        return value
    }

    package func list(_ name: String) throws(MalformedReport) -> [JSONValue] {
        guard case .array(let values)? = self[name] else { throw typeMismatch(name, "a list") }
        return values
    }

    package func texts(_ name: String) throws(MalformedReport) -> [String] {
        var texts: [String] = []
        for value in try list(name) {
            guard case .string(let text) = value else { throw typeMismatch(name, "a list of strings") }
            texts.append(text)
        }
        return texts
    }

    package func reports<Element: Report>(
        _ name: String, of type: Element.Type
    ) throws(MalformedReport) -> [Element] {
        try list(name).map { (value) throws(MalformedReport) in try Element(json: value) }
    }

    private func typeMismatch(_ name: String, _ kind: String) -> MalformedReport {
        MalformedReport("The field \"\(name)\" is not \(kind).")
    }
}

extension JSONValue {
    /// The value of a member, or null if this is not an object or has no such member.
    package subscript(name: String) -> JSONValue {
        guard case .object(let members) = self else { return .null }
        return members.last { $0.name == name }?.value ?? .null
    }

    /// The elements, or none if this is not an array.
    package var elements: [JSONValue] { if case .array(let elements) = self { elements } else { [] } }

    /// The members, or none if this is not an object.
    package var members: [Member] { if case .object(let members) = self { members } else { [] } }

    /// The number, or 0 if this is not a number.
    package var decimalValue: Double { if case .number(let digits) = self { Double(digits) ?? 0 } else { 0 } }

    /// The number truncated to an integer, or 0 if this is not a number.
    package var integerValue: Int {
        if case .number(let digits) = self {
            Int(digits) ?? Int(clamping: Int64(exactly: decimalValue.rounded(.towardZero)) ?? 0)
        } else {
            0
        }
    }

    package var isTrue: Bool { self == .boolean(true) }
}
