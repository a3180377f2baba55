/// A CQL syntax error.
package struct CQLSyntaxError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The complete message for the client. For a grammar error it starts with the line and column.
    package let message: String
    /// Starts at 1. 0 for an unexpected end of input.
    package let line: Int
    /// In UTF-16 code units, starting at 0. -1 for an unexpected end of input.
    package let column: Int

    package init(message: String, line: Int, column: Int) {
        self.message = message
        self.line = line
        self.column = column
    }

    package var description: String { message }
}
