import CQL
import DataModel
import Driver
import Shell
import Synchronization
import Testing

@testable import DriverTests

@Suite struct CopyTests {
    private func parse(_ text: String) -> Result<CopyCommand, CopyCommand.Fault>? {
        CopyCommand.parse(text)
    }

    @Test func tablesColumnsFilesAndOptionsAreRead() throws {
        let command = try #require(
            try parse("COPY ks.\"T\" (a, \"B\") FROM 'x.csv' WITH HEADER = TRUE AND delimiter='|' AND null='-'")?.get())
        #expect(command.keyspace == "ks" && command.table == "T" && command.columns == ["a", "B"])
        #expect(command.direction == .from && command.path == "x.csv")
        #expect(command.options.hasHeader && command.options.dialect.delimiter == UInt8(ascii: "|"))
        #expect(command.options.null == "-")
        let other = try #require(try parse("copy T to stdout with pagesize=7 and maxoutputsize=-1")?.get())
        #expect(other.table == "t" && other.path == nil && other.options.pageSize == 7)
        #expect(other.options.rowsPerFile == nil)
    }

    @Test(arguments: [
        "COPY", "COPY t", "COPY t TO", "COPY t TO STDIN", "COPY t FROM STDOUT", "COPY t () TO 'x'",
        "COPY t TO 'x' WITH",
        "COPY t TO 'x' WITH TTL = 3", "COPY t FROM 'x' WITH delimiter = 'ab'", "COPY t TO 'x' WITH nonsense = 1",
        "COPY t TO 'x' WITH pagesize = many", "COPY t TO 'x' WITH boolstyle = 'a,a'", "COPY t TO 'x' y",
    ])
    func whatIsNotWrittenAsItShouldBeIsRefused(_ text: String) throws {
        #expect(throws: CopyCommand.Fault.self) { try parse(text)?.get() }
        #expect(parse(text) != nil)
    }

    @Test(arguments: [("TRUE", true), ("'True'", true), ("false", false), ("FALSE", false)])
    func truthIsWrittenInAnyCase(word: String, isTrue: Bool) throws {
        #expect(try #require(try parse("COPY t FROM 'x' WITH HEADER = \(word)")?.get()).options.hasHeader == isTrue)
    }

    @Test(arguments: ["yes", "1", "on", "tru", "''"], ["HEADER", "PREPAREDSTATEMENTS"])
    func otherWordsForTruthAreRefused(word: String, option: String) {
        let bare: String = word == "''" ? "" : word
        guard case .failure(let fault)? = parse("COPY t FROM 'x' WITH \(option) = \(word)") else {
            Issue.record("it was taken")
            return
        }
        #expect(fault.message == "Invalid value '\(bare)' for COPY option \(option): it must be true or false")
    }

    @Test func optionsMayHaveEscapes() throws {
        let text = "COPY t TO 'x' WITH DELIMITER = '\\x1f' AND QUOTE = '\\x27' AND ESCAPE = '\\' AND NULL = '\\N'"
        let options = try #require(try parse(text)?.get()).options
        #expect(options.dialect.delimiter == 0x1F && options.dialect.quote == UInt8(ascii: "'"))
        #expect(options.dialect.escape == UInt8(ascii: "\\") && options.null == "\\N")
    }

    @Test func aDryRunCannotBeADefault() {
        let defaults = ShellConfiguration("[copy-from]\ndryrun = true\n")
        #expect(throws: CopyCommand.Fault.self) { try CopyCommand.parse("COPY t FROM 'x'", defaults: defaults)?.get() }
    }

    @Test func otherStatementsAreNoCopies() {
        #expect(parse("SELECT 1") == nil)
        #expect(parse("\"COPY\" t") == nil)
    }

    private static let address = UserDefinedType(
        keyspace: "ks", name: "address", fieldNames: ["street", "number"], fieldTypes: [.text, .int])

    @Test(arguments: [
        (CQLType.text, "it's \\n 雪\n,\"", "it's \\n 雪\n,\""), (.int, "-12", "-12"), (.boolean, "true", "True"),
        (.double, "1.5", "1.5"), (.blob, "0x00ff", "0x00ff"),
        (.timestamp, "2024-02-29 12:30:45.678+0000", "2024-02-29 12:30:45.678+0000"),
        (.date, "2024-02-29", "2024-02-29"), (.inet, "::1", "::1"),
        (.list(.text, isMultiCell: true), "['a, b', 'it''s', '[x']", "['a, b', 'it''s', '[x']"),
        (.set(.int, isMultiCell: false), "{3, 1}", "{1, 3}"),
        (
            .map(.text, .timestamp, isMultiCell: true), "{'a:b': '2024-02-29 12:30:45.678+0000'}",
            "{'a:b': '2024-02-29 12:30:45.678+0000'}"
        ),
        (
            .map(.time, .date, isMultiCell: true), "{'10:00:00': 2024-01-01}",
            "{'10:00:00.000000000': '2024-01-01'}"
        ),
        (.tuple([.int, .text, .int]), "(1, 'x', null)", "(1, 'x', null)"),
        (.userDefined(address, isMultiCell: false), "{number: 3, street: 'Main, 1'}", "{street: 'Main, 1', number: 3}"),
        (.duration, "0ns", "0ns"), (.timestamp, "1700000000000", "2023-11-14 22:13:20.000+0000"),
        (.vector(.float, dimension: 2), "[1, 2.5]", "[1, 2.5]"), (.list(.int, isMultiCell: true), "[]", "[]"),
    ])
    func valuesAreReadAndWritten(type: CQLType, field: String, shown: String) throws {
        let values = CopyValues(CopyOptions())
        let bytes = try values.value(of: field, type: type)
        #expect(values.field(of: bytes, type: type) == shown)
        #expect(try values.value(of: shown, type: type) == bytes)
    }

    @Test func separatorsStylesAndFormatsAreThoseOfTheOptions() throws {
        let text =
            "COPY t TO 'x' WITH decimalsep=',' AND thousandssep='.' AND boolstyle='yes, no' AND "
            + "datetimeformat='%d.%m.%Y %H:%M' AND null='NULL'"
        let values = CopyValues(try #require(try parse(text)?.get()).options)
        for (type, field) in [
            (CQLType.int, "1.234.567"), (.int, "-1.000"), (.double, "1.234,5"), (.boolean, "no"),
            (.timestamp, "29.02.2024 12:30"), (.text, ""), (.int, "NULL"),
        ] {
            let bytes = try values.value(of: field, type: type)
            #expect(values.field(of: bytes, type: type) == field)
        }
        #expect(try values.value(of: "NULL", type: .text) == nil)
    }

    @Test(arguments: [
        (CQLType.int, "x"), (.list(.int, isMultiCell: true), "1, 2"), (.vector(.float, dimension: 2), "[1]"),
        (.map(.int, .int, isMultiCell: true), "{1}"), (.userDefined(address, isMultiCell: false), "{zip: 1}"),
        (.tuple([.int]), "(1, 2)"), (.list(.int, isMultiCell: true), "["), (.date, "29358"), (.time, "930"),
        (.timestamp, "45000"), (.boolean, "yes"),
    ])
    func fieldsThatAreNoValuesAreRefused(type: CQLType, field: String) {
        #expect(throws: CopyValues.Fault.self) { try CopyValues(CopyOptions()).value(of: field, type: type) }
    }

    private func values(_ options: String) throws -> CopyValues {
        CopyValues(try #require(try parse("COPY t TO 'x' WITH \(options)")?.get()).options)
    }

    @Test func separatorsDoNotApplyInsideCollections() throws {
        let german: CopyValues = try values("decimalsep=',' AND thousandssep='.'")
        let type = CQLType.list(.double, isMultiCell: true)
        #expect(german.field(of: try german.value(of: "[1.5, 2.25]", type: type), type: type) == "[1.5, 2.25]")
    }

    @Test func equalSeparatorsAreRefusedWhereTheyAreAmbiguous() throws {
        let dotted: CopyValues = try values("thousandssep='.'")
        #expect(try dotted.value(of: "1.000", type: .int) == int(1_000))
        #expect(throws: CopyValues.Fault.self) { try dotted.value(of: "1.5", type: .double) }
    }

    @Test(arguments: ["\u{301}", "\u{E31}", "\u{1F3FD}", "a'\u{301}, b", "\u{600}"])
    func elementsWithCombiningMarksAreReadBack(text: String) throws {
        let values = CopyValues(CopyOptions())
        let type = CQLType.list(.text, isMultiCell: true)
        let list: [UInt8] = CollectionValue.list(["x", text, "y"].map { Array($0.utf8) })
        #expect(try values.value(of: values.field(of: list, type: type), type: type) == list)
    }

    @Test func anUnclosedQuoteDoesNotJoinElements() {
        #expect(throws: CopyValues.Fault.self) {
            try CopyValues(CopyOptions()).value(of: "['a, b]", type: .list(.text, isMultiCell: true))
        }
    }

    @Test(
        arguments: [
            ("%s", "1709294400", 1_709_294_400_000), ("%s", "45000", 45_000_000), ("%s.%f", "-2.500", -1_500),
            ("%F %T%z", "1970-01-01 12:00:00+02", 36_000_000), ("%F %T%z", "1970-01-01 12:00:00+0230", 34_200_000),
            ("%F %T%z", "1970-01-01 12:00:00-02:30", 52_200_000), ("%H:%M %p", "13:00 PM", 46_800_000),
            ("%I:%M %p", "12:00 PM", 43_200_000), ("%y%m%d", "700102", 86_400_000),
        ] as [(String, String, Int64)])
    func timestampsAreReadInTheirFormat(format: String, field: String, milliseconds: Int64) throws {
        let expected: [UInt8] = withUnsafeBytes(of: milliseconds.bigEndian) { [UInt8]($0) }
        #expect(try values("datetimeformat='\(format)'").value(of: field, type: .timestamp) == expected)
    }

    @Test(arguments: [
        ("%d.%m.%Y %H:%M", "01.03.2024 25:00"), ("%d.%m.%Y %H:%M", "01.03.2024 12:61"), ("%Y%m%d%H%M", "202403012561"),
    ])
    func timesOutOfRangeAreRefused(format: String, field: String) throws {
        let formatted: CopyValues = try values("datetimeformat='\(format)'")
        #expect(throws: CopyValues.Fault.self) { try formatted.value(of: field, type: .timestamp) }
    }
}
