import Testing
import YAML

@Suite struct YAMLReaderTests {
    private func read(_ text: String) throws -> YAMLValue? { try YAMLReader.read(Array(text.utf8)) }

    private func plain(_ text: String) -> YAMLValue { .scalar(text, isPlain: true) }

    @Test func readsKeysListsAndTextsInTheirOrder() throws {
        let value = try read("b: 1 # one\na: [x, 'y z']\nc:\n  - d: |\n      two\n      lines\n")
        let inner = YAMLValue.mapping([.init(key: plain("d"), value: .scalar("two\nlines\n", isPlain: false))])
        #expect(
            value
                == .mapping([
                    .init(key: plain("b"), value: plain("1")),
                    .init(key: plain("a"), value: .list([plain("x"), .scalar("y z", isPlain: false)])),
                    .init(key: plain("c"), value: .list([inner])),
                ]))
    }

    @Test(arguments: ["", "# only a comment\n", "---\n...\n"])
    func nothingIsNoValue(_ text: String) throws {
        #expect(try read(text)?.text == nil)
    }

    @Test(arguments: [("~", nil), ("null", nil), ("NULL", nil), ("'null'", "null"), ("0", "0"), ("''", nil)])
    func nullIsNoText(_ text: String, _ expected: String?) throws {
        #expect(try read(text)?.text == expected)
    }

    @Test func anAliasRepeatsWhatItNames() throws {
        let value = try read("a: &x {k: v}\nb: *x\n")
        let named = YAMLValue.mapping([.init(key: plain("k"), value: plain("v"))])
        #expect(value == .mapping([.init(key: plain("a"), value: named), .init(key: plain("b"), value: named)]))
    }

    @Test(arguments: [
        ("a: 1\nb: [1, 2\n", 3), ("a: 1\na: 2\n", 2), ("a: *x\n", 1), ("a: 1\n\tb: 2\n", 2), ("a: b: c\n", 1),
    ])
    func aFaultNamesItsLine(_ text: String, _ line: Int) {
        let fault = #expect(throws: YAMLSyntaxError.self) { try read(text) }
        #expect(fault?.line == line)
    }

    @Test(arguments: [
        (" a: 1\nb: 2\n", 2), ("a: 1\n---\nb: 2\n", 2), ("---\n---\nb: 2\n", 2), ("{a: 1}\n\nb: 2\n", 3),
    ])
    func whatFollowsTheDocumentIsRefusedWithItsLine(_ text: String, _ line: Int) {
        let fault = #expect(throws: YAMLSyntaxError.self) { try read(text) }
        #expect(fault?.line == line)
    }

    @Test(arguments: ["\u{FEFF}a: 1\nb: 2\n", "---\na: 1\nb: 2\n...\n# end\n", "a: 1\nb: 2\n---\n"])
    func marksAroundTheDocumentChangeNothing(_ text: String) throws {
        let expected = YAMLValue.mapping([
            .init(key: plain("a"), value: plain("1")), .init(key: plain("b"), value: plain("2")),
        ])
        #expect(try read(text) == expected)
    }

    @Test(arguments: [
        ("a:\r\n\tb: 2\r\n", 2, "a tab"), ("a: 1\nb:\u{A0}2\n\nc: 3\n", 2, "no-break space"),
        ("a:1\n# c\nb: 2\n", 1, "a space must follow"), ("a: 1\nb = 2\n", 2, "equals sign"),
        ("a: 1\n  b: 2\n", 2, "indentation"), ("a: 'x\nb = 2\n", 3, "begins on line 1"),
        ("a: |\n  x = 1\n@\n", 3, "cannot start"), ("a: 1\n\u{1A}", 2, "control"), ("```yaml\na: 1\n", 1, "Markdown"),
    ])
    func aFaultNamesItsCause(_ text: String, _ line: Int, _ cause: String) throws {
        let fault = try #require(throws: YAMLSyntaxError.self) { try read(text) }
        #expect(fault.line == line && fault.reason.contains(cause), "\(fault)")
    }

    @Test func aliasesThatMultiplyAreRefused() {
        var text = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n"
        for level in 1...20 {
            let name = "*a\(level - 1)"
            text += "a\(level): &a\(level) [\(Array(repeating: name, count: 10).joined(separator: ", "))]\n"
        }
        #expect(throws: YAMLSyntaxError.self) { try read(text) }
    }

    @Test func deepNestingIsRefused() {
        #expect(throws: YAMLSyntaxError.self) {
            try read(String(repeating: "[", count: 100_000) + String(repeating: "]", count: 100_000))
        }
    }
}
