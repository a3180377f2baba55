import DataModel
import Testing

@testable import Query

@Suite struct ScanForecastTests {
    /// A hundredth of the tokens up to the end of the later ones has been read.
    private func takesAll(rows: Int, bytes: Int = 0, missing: Int) -> Bool {
        ScanForecast(covered: Token(0)...Token(999), rowCount: rows, byteCount: bytes, missingRowCount: missing)
            .includesAll(of: Token(50_000)...Token(99_999), byteLimit: 1_000)
    }

    @Test func aPageThatFindsLittleGetsFar() {
        #expect(takesAll(rows: 0, missing: 100))
        #expect(takesAll(rows: 49, missing: 5_000))
    }

    @Test func aPageThatFillsSoonDoesNot() {
        #expect(!takesAll(rows: 50, missing: 5_000))
        #expect(!takesAll(rows: 0, missing: 1))
    }

    @Test func moreThanAPartHoldsIsNotReadAhead() {
        #expect(takesAll(rows: 1, bytes: 19, missing: .max))
        #expect(!takesAll(rows: 1, bytes: 21, missing: .max))
    }
}
