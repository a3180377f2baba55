import Coordination
import DataModel
import Primitives

/// How a check treats a token range. Each pass compares the replicas of the range, and looks their rows up in the other table.
enum CheckPass: UInt8, CaseIterable, Sendable {
    /// Like `base`, but with lookups on all view replicas instead of one.
    case build
    case base, view

    /// Together, over the whole ring, these find every difference.
    static let both: [CheckPass] = [.base, .view]

    var side: ViewSide { self == .view ? .view : .base }
}

/// The token ranges that need a check, each with the `ViewRegistry.instant` after which that check must begin. A pure value.
struct RangeDoubts: Equatable, Sendable {
    private var maps: [TokenTimeMap] = CheckPass.allCases.map { _ in TokenTimeMap() }

    var isEmpty: Bool { maps.allSatisfy(\.isEmpty) }

    func tokens(_ pass: CheckPass) -> TokenRanges {
        TokenRanges(
            maps[Int(pass.rawValue)].seconds(in: .minimum ... .maximum).filter { $0.seconds > TokenTimeMap.never }.map(
                \.tokens))
    }

    func instant(_ pass: CheckPass, in tokens: ClosedRange<Token>) -> Int64 {
        maps[Int(pass.rawValue)].largest(in: tokens)
    }

    mutating func add(_ passes: [CheckPass], _ tokens: TokenRanges, at instant: Int64) {
        for pass in passes {
            for run in tokens.runs { maps[Int(pass.rawValue)].raise(run, to: instant) }
        }
    }

    /// Keeps the doubts that arose after `instant`.
    mutating func clear(_ pass: CheckPass, _ tokens: ClosedRange<Token>, through instant: Int64) {
        maps[Int(pass.rawValue)].change(tokens) { $0 <= instant ? TokenTimeMap.never : $0 }
    }

    func write(to writer: inout ByteWriter) {
        for pass in CheckPass.allCases { writer.write(tokens: tokens(pass)) }
    }

    mutating func add(from reader: inout ByteReader, at instant: Int64) throws(DecodingError) {
        for pass in CheckPass.allCases { add([pass], try reader.readTokens(), at: instant) }
    }
}
