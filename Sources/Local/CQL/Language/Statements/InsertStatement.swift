/// INSERT INTO … VALUES.
package struct InsertStatement: Hashable, Sendable {
    package let table: QualifiedName
    package let columns: [String]
    /// The parser does not check that the count matches `columns`.
    package let values: [Term]
    package let ifNotExists: Bool
    package let using: UsingClause
}

/// INSERT INTO … JSON.
package struct InsertJSONStatement: Hashable, Sendable {
    package let table: QualifiedName
    /// A string literal or a bind marker.
    package let value: Term
    /// DEFAULT UNSET: columns omitted from the document keep their values. Otherwise they become null.
    package let leavesMissingColumnsUnset: Bool
    package let ifNotExists: Bool
    package let using: UsingClause
}

/// USING TTL, TIMESTAMP and TIMEOUT; each is a literal or a bind marker.
package struct UsingClause: Hashable, Sendable {
    package let timeToLive: Term?
    package let timestamp: Term?
    package let timeout: Term?

    package init(timeToLive: Term? = nil, timestamp: Term? = nil, timeout: Term? = nil) {
        self.timeToLive = timeToLive
        self.timestamp = timestamp
        self.timeout = timeout
    }

    package var isEmpty: Bool { timeToLive == nil && timestamp == nil && timeout == nil }
}
