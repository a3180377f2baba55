import DataModel
import Shell
import Testing

/// Values as DSBulk and pandas write them.
@Suite struct ForeignValueTests {
    private static let texts: CQLType = .list(.text, isMultiCell: false)
    private static let record: CQLType = .userDefined(
        UserDefinedType(keyspace: "ks", name: "r", fieldNames: ["a", "b"], fieldTypes: [texts, .int]),
        isMultiCell: false)

    private func exported(_ field: String, _ type: CQLType, _ option: String = "TTL = 1") throws -> String {
        let values = CopyValues(try #require(CopyCommand.parse("COPY t FROM 'x' WITH \(option)")).get().options)
        return values.field(of: try values.value(of: field, type: type), type: type)
    }

    @Test(
        arguments: [
            (texts, #"["a, b","\"\n\ud83d\ude00",""]"#, "['a, b', '\"\n😀', '']"),
            (texts, #"["it's", 'a\tb']"#, "['it''s', 'a\tb']"), (texts, #"['a\tb', '"']"#, #"['a\tb', '"']"#),
            (record, #"{"a":["]"],"b":null}"#, "{a: [']'], b: null}"), (.tuple([.int]), "(1,)", "(1)"),
            (.map(texts, .int, isMultiCell: false), #"{"[\"a\"]":1}"#, "{['a']: 1}"),
            (.tuple([.decimal, .text, .blob]), #"(Decimal('1.5'), None, b'\xff')"#, "(1.5, null, 0xff)"),
            (.tuple([.date, texts]), "(datetime.date(2024, 3, 1), set())", "('2024-03-01', [])"),
            (.int, "3.0", "3"), (.boolean, "0", "False"), (.double, "-inf", "-Infinity"), (.blob, "AP8=", "0x00ff"),
            (.blob, "DEAD", "0xdead"), (texts, "[nan, None, null, b'day]", "['nan', 'None', 'null', 'b''day']"),
            (texts, "['a, b', nan, bread]", "['a, b', 'nan', 'bread']"), (texts, #"[{"a":1}]"#, #"['{"a":1}']"#),
            (texts, #"["Big" Jim, set(x)]"#, #"['"Big" Jim', 'set(x)']"#), (texts, "[np.str_('a')]", "['a']"),
            (texts, #"['it\'s "a"']"#, #"['it''s "a"']"#),
            (.tuple([.text, .int]), "(None,1)", "('None', 1)"), (.tuple([.int, .int]), "(None, 1)", "(null, 1)"),
            (.tuple([.text, .text]), "(None, 'a')", "(null, 'a')"), (.tuple([.text, .int]), "(a,)", "('a', null)"),
            (.map(.text, .blob, isMultiCell: false), #"{'a\nb': b'\x00'}"#, "{'a\nb': 0x00}"),
            (texts, #"[u'oak', u"it's, b", u'caf\xe9']"#, "['oak', 'it''s, b', 'café']"), (texts, "['a',]", "['a']"),
            (record, "{u'a': [u''], u'b': 1}", "{a: [''], b: 1}"), (texts, "[x, u're]", "['x', 'u''re']"),
            (.timestamp, "172800000", "1970-01-03 00:00:00.000+0000"),
            (.timestamp, "2024-03-01 10:00:00.123000+0000", "2024-03-01 10:00:00.123+0000"),
        ] as [(CQLType, String, String)])
    func aValueIsRead(type: CQLType, field: String, shown: String) throws {
        #expect(try exported(field, type) == shown)
    }

    @Test(
        arguments: [
            (texts, #"["a",null]"#), (texts, "['a', None]"), (texts, #"["\ud83d"]"#), (texts, #"["a""b"]"#),
            (texts, "[b'a']"), (texts, #"["a" nan]"#), (texts, "['a', null]"), (texts, #"["a\"#), (.int, "3.5"),
            (.int, "3.000"), (.blob, "NULL"),
            (texts, "['a', nan]"), (texts, "['a' nan 'b']"), (texts, "[None 'a']"),
            (texts, "[<NA>, 'a']"), (texts, #"['a' "it's" 'b']"#),
            (texts, "[r'a']"), (record, "{b: 1, b: 2}"), (.map(.int, .int, isMultiCell: false), "{1: 2, 1: 3}"),
            (.int, "1__0"), (.uuid, "0123456789ab4def8123456789abcde"), (.blob, "0x0 0ff"), (.date, "24-3-4"),
            (.bigint, "9007199254740992.0"), (.timestamp, "2024-03-01 10:00:00.123456"),
        ] as [(CQLType, String)])
    func aValueThatWouldChangeIsRefused(type: CQLType, field: String) {
        #expect(throws: CopyValues.Fault.self) { try exported(field, type) }
    }

    @Test(
        arguments: [
            (.blob, "cafe", "HEADER = false", "0xcafe"), (.blob, "AAAA", "BLOBFORMAT = 'base64'", "0x000000"),
            (.blob, "AAAA", "BLOBFORMAT = 'hex'", "0xaaaa"),
            (.tuple([.text, .int]), "(None, 1)", "COLLECTIONFORMAT = 'python'", "(null, 1)"),
            (.date, "2024-03-24+0100", "DATEFORMAT = '%F%z'", "2024-03-24"),
            (texts, #"['a\tb']"#, "COLLECTIONFORMAT = 'python'", "['a\tb']"),
            (.timestamp, "1500", "TIMESTAMPUNIT = 'us' AND TRUNCATETIMESTAMPS = true", "1970-01-01 00:00:00.001+0000"),
        ] as [(CQLType, String, String, String)])
    func anOptionSelectsTheReading(type: CQLType, field: String, option: String, shown: String) throws {
        #expect(try exported(field, type, option) == shown)
    }
}
