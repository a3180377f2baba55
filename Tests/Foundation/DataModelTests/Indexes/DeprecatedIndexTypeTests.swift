import DataModel
import Primitives
import Testing

/// Public types of earlier releases still compile and work.
@Suite struct DeprecatedIndexTypeTests {
    @Test func anEarlierProgramGetsItsTerms() throws {
        try (EarlierProgram() as any Program).run()
    }
}

/// A call through a protocol raises no deprecation warning.
private protocol Program {
    func run() throws
}

private struct EarlierProgram: Program {
    @available(*, deprecated)
    func run() throws {
        let key = ColumnDefinition(name: "k", kind: .partitionKey, position: 0, type: .int)
        let column = ColumnDefinition(name: "v", id: 1, kind: .regular, type: .text)
        let table = TableDefinition(
            keyspace: "k", name: "t", id: UUID(high: 1, low: 1), columns: [key, column], nextColumnID: 2)
        let index = IndexDefinition(
            name: "i", id: 7, className: "sai", options: ["case_sensitive": "false", "ascii": "true"])
        let analysis = try #require(TextAnalysis(index))
        let (written, folded) = ([UInt8]("CAFÉ".utf8), [UInt8]("cafe".utf8))
        #expect(!analysis.splitsText)
        #expect(analysis.words(of: written) == [folded])
        let target = IndexTarget(index, on: column, of: table)
        let term: [UInt8] = try IndexTerm.of(folded.span.bytes, target.form)
        #expect(target.terms(of: written) == [term])
        #expect(target.analysis == analysis && target.column == 1)
        #expect(target.keyForm == nil && target.similarity == nil)
        #expect(!target.isPlain && !target.namesPartitions)
        #expect(IndexTarget(index, on: key, of: table).namesPartitions)
    }
}
