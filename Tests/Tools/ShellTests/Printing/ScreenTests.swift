import DataModel
import Shell
import Testing

@testable import DriverTests
@testable import ShellConsole

@Suite struct ScreenTests {
    private static func texts(_ names: [String], _ rows: [[String?]], next: [UInt8]? = nil) -> FakeAnswer {
        .rows(
            names.map { (name: $0, type: .text) }, rows.map { $0.map { $0.map { Array($0.utf8) } } }, pagingState: next)
    }

    /// Pages of 20 numbered rows, five in all.
    private func page(_ keys: [String]) throws -> ShellRun {
        try ShellRun(
            FakeTerminal(keys, isTerminal: true, rowCount: 10),
            answer: { request in
                let first: UInt8 = request.pagingState?.first ?? 0
                return Self.texts(
                    ["n"], (first..<first + 20).map { ["<\($0)>"] }, next: first < 80 ? [first + 20] : nil)
            })
    }

    @Test func longValuesWrapWithinTheirColumn() {
        let cells: [StyledText] = ["id", "text", "1", "one two three four five six seven"].map {
            StyledText($0, color: nil)
        }
        let table = ResultTable(names: Array(cells[..<2]), rows: [Array(cells[2...])])
        #expect(
            table.drawn(fitting: 28, firstNumber: 1) == """
                 id | text
                ----+-----------------------
                  1 | one two three four
                    : five six seven


                """)
    }

    @Test(arguments: [1, 2, 12], [10, 41, 80])
    func fittedTablesLoseNothing(columnCount: Int, width: Int) {
        let value = StyledText(String(repeating: "漢x", count: 50), color: .yellow)
        let names: [StyledText] = (0..<columnCount).map { StyledText("c\($0)", color: .red) }
        for rows in [[], [names.map { _ in value }]] {
            let text: String = ResultTable(names: names, rows: rows).drawn(fitting: width, firstNumber: 1)
            let lines: [Substring] = text.replacing(/\e\[[\d;]*m/, with: "").split(separator: "\n")
            #expect(lines.allSatisfy { DisplayWidth.of(String($0)) <= width })
            #expect(text.count { $0 == "漢" || $0 == "x" } == 100 * columnCount * rows.count)
        }
    }

    @Test(arguments: [true, false])
    func aPlanIsATreeOnlyOnATerminal(isTerminal: Bool) throws {
        let long = String(repeating: "x", count: 75)
        let run = try ShellRun(
            FakeTerminal(["EXPLAIN a;\n"], isTerminal: isTerminal),
            answer: { _ in
                Self.texts(
                    ["step", "detail", "rows", "bytes", "microseconds"],
                    [["Select ", long + " end", nil, nil, nil], ["└─ Read", "scan   ", "3", nil, nil]])
            })
        #expect(run.output.contains("Select\n│  \(long)\n│  end\n└─ Read  (rows: 3)\n      scan\n") == isTerminal)
        #expect(run.output.contains(long + " end | null") == !isTerminal)
    }

    @Test func thePagerStopsAfterOneScreenAndFetchesNoMore() throws {
        let run = try page(["SELECT a;\r", "j", "q"])
        #expect(run.output.contains("<5>\n---MORE---") && run.output.contains("<6>\n---MORE---"))
        #expect(!run.output.contains("<7>") && run.requests.count == 1)
        #expect(run.output.contains("(stopped after fetching 20 rows)"))
    }

    @Test(arguments: [
        ["SELECT a;\r", String(repeating: " ", count: 20)], ["PAGING OFF\rSELECT a;\r", " ", " ", " ", " "],
    ])
    func everyRowIsShownOnce(keys: [String]) throws {
        let run = try page(keys)
        #expect(run.output.matches(of: /<(\d+)>/).map { Int($0.1) } == Array(0..<100))
        #expect(run.output.contains("(100 rows)"))
    }

    @Test(arguments: [(1, Int32(0), true), (30, 0, false), (30, 127, true)])
    func longResultsGoToTheUsersPagerIfItWorks(count: Int, status: Int32, isShownByShell: Bool) throws {
        let terminal = FakeTerminal(["SELECT a;\r"], isTerminal: true, rowCount: 10, pager: "less") { text in
            #expect(text.contains("<29>") && text.contains("(30 rows)") && !text.contains("\u{1B}"))
            return (status, text)
        }
        let run = try ShellRun(
            terminal, options: { $0.isColored = true },
            answer: { _ in Self.texts(["n"], (0..<count).map { ["<\($0)>"] }) })
        #expect(run.output.contains("<0>") == isShownByShell && run.errors.contains("$PAGER") == (status != 0))
    }

    @Test func theUsersPagerGetsAnEndlessResultInParts() throws {
        let run = try ShellRun(
            FakeTerminal(["SELECT a;\r", "q"], isTerminal: true, rowCount: 10, pager: "less"),
            answer: { _ in Self.texts(["n"], Array(repeating: ["x"], count: 5_000), next: [1]) })
        #expect(run.output.contains("(stopped after fetching 10000 rows)"))
    }

    @Test(arguments: [true, false])
    func scriptsKeepOneLinePerRow(isTerminal: Bool) throws {
        let long = String(repeating: "x", count: 90)
        let run = try ShellRun(
            FakeTerminal(isTerminal: isTerminal), options: { $0.statements = "SELECT a" },
            answer: { _ in Self.texts(["a", "b"], [["1", long]]) })
        #expect(run.status == 0 && run.output.contains(long))
    }

    @Test(arguments: [#"\\host"#, "host"])
    func csvOutputWarnsOfBackslashes(value: String) throws {
        let run = try ShellRun(
            FakeTerminal(["SELECT a;"]), options: { $0.resultFormat = .csv },
            answer: { _ in Self.texts(["a"], [[value]]) })
        #expect(run.output == "a\n\(value)\n" && run.errors.contains("ESCAPE") == (value != "host"))
    }

    @Test func thePagerScrollsBack() throws {
        #expect(try page(["SELECT a;\r", " ", "b", "q"]).output.ranges(of: "<5>\n---MORE---").count == 2)
    }

    @Test(arguments: ["q", "\u{1B}[Cq"])
    func unfittedRowsScrollSideways(keys: String) throws {
        let terminal = FakeTerminal(["EXPAND OFF\rSELECT a;\r", keys], isTerminal: true, rowCount: 24)
        let run = try ShellRun(
            terminal, answer: { _ in Self.texts(["a"], [[String(repeating: "x", count: 90) + "tail"]]) })
        #expect(run.output.contains("---END---") && run.output.contains("tail") == (keys != "q"))
    }

    @Test(arguments: [(true, "", "01:00"), (false, "", "00:00"), (false, "local", "01:00"), (true, "UTC", "00:00")])
    func onlyThePromptDefaultsToLocalTime(isTerminal: Bool, zone: String, time: String) throws {
        let run = try ShellRun(
            FakeTerminal(["SELECT a;\n"], isTerminal: isTerminal),
            options: {
                $0.localZone = { _ in 3_600 }
                _ = $0.readZone(zone) { _ in nil }
            }, answer: { _ in .rows([(name: "a", type: .timestamp)], [[[UInt8](repeating: 0, count: 8)]]) })
        #expect(run.output.contains("1970-01-01 " + time))
    }
}
