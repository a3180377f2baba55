package import Primitives

/// Maps every token that a key can have to a value. Two maps with the same values are equal.
package struct RangeMap<Value: Hashable & Sendable>: Hashable, Sendable {
    package struct Run: Hashable, Sendable {
        package let tokens: ClosedRange<Token>
        package let value: Value
    }

    /// Ascending and without gaps. Neighbors have different values.
    package private(set) var runs: [Run]

    package init(_ value: Value) {
        self.runs = TokenRanges.wholeRing.runs.map { Run(tokens: $0, value: value) }
    }

    private init() {
        self.runs = []
    }

    package func tokens(where predicate: (Value) -> Bool) -> TokenRanges {
        TokenRanges(runs.filter { predicate($0.value) }.map(\.tokens))
    }

    package func map<Result>(_ transform: (Value) -> Result) -> RangeMap<Result> {
        var result: RangeMap<Result> = RangeMap<Result>()
        for run in runs { result.extend(through: run.tokens.upperBound, with: transform(run.value)) }
        return result
    }

    /// Combines the values that two maps have for each token.
    package func combined<Other, Result>(
        with other: RangeMap<Other>, _ combine: (Value, Other) -> Result
    ) -> RangeMap<Result> {
        var result: RangeMap<Result> = RangeMap<Result>()
        var (left, right): (Int, Int) = (0, 0)
        while left < runs.count {
            let end: Token = min(runs[left].tokens.upperBound, other.runs[right].tokens.upperBound)
            result.extend(through: end, with: combine(runs[left].value, other.runs[right].value))
            if runs[left].tokens.upperBound == end { left += 1 }
            if other.runs[right].tokens.upperBound == end { right += 1 }
        }
        return result
    }

    /// Changes the values of some tokens.
    package mutating func update(_ tokens: TokenRanges, _ change: (inout Value) -> Void) {
        if tokens.isEmpty { return }
        var mask: RangeMap<Bool> = RangeMap<Bool>()
        for run in tokens.intersection(.wholeRing).runs {
            mask.extend(through: Token(ordinal: run.lowerBound.ordinal - 1), with: false)
            mask.extend(through: run.upperBound, with: true)
        }
        mask.extend(through: .maximum, with: false)
        self = combined(with: mask) { value, isChanged in
            var result: Value = value
            if isChanged { change(&result) }
            return result
        }
    }

    /// Gives a value to the tokens after the last run, if there are any up to `end`.
    private mutating func extend(through end: Token, with value: Value) {
        let last: Token = runs.last?.tokens.upperBound ?? .minimum
        guard last < end else { return }
        let first: Token =
            runs.last?.value == value ? runs.removeLast().tokens.lowerBound : Token(ordinal: last.ordinal + 1)
        runs.append(Run(tokens: first...end, value: value))
    }
}

/// map := (last token i64 · tag u8 · number u64)*, ending with the greatest token
extension RangeMap {
    package func write(to writer: inout ByteWriter, _ encode: (Value) -> (tag: UInt8, number: UInt64)) {
        for run in runs {
            writer.write(run.tokens.upperBound.value)
            let (tag, number): (UInt8, UInt64) = encode(run.value)
            writer.write(tag)
            writer.write(number)
        }
    }

    /// - Parameter value: returns nil for an unknown tag.
    package init(from reader: inout ByteReader, _ value: (_ tag: UInt8, _ number: UInt64) -> Value?)
        throws(DecodingError)
    {
        self.init()
        while case let last = runs.last?.tokens.upperBound ?? .minimum, last < .maximum {
            let end: Token = Token(try reader.readInt64())
            let tag: UInt8 = try reader.readUInt8()
            guard end > last, let read = value(tag, try reader.readUInt64()) else {
                throw .invalid(offset: reader.offset, what: "an invalid token range map")
            }
            extend(through: end, with: read)
        }
    }
}
