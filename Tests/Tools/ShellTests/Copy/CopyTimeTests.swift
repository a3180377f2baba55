import DataModel
import Shell
import Testing

@Suite struct CopyTimeTests {
    private func values(_ statement: String, cqlshrc: String = "") throws -> CopyValues {
        CopyValues(try #require(CopyCommand.parse(statement, defaults: ShellConfiguration(cqlshrc))).get().options)
    }

    private func values(format: String) throws -> CopyValues {
        try values("COPY t FROM 'x' WITH DATETIMEFORMAT = '\(format)'")
    }

    @Test(arguments: [
        ("%F %H:%M %p", "2026-03-04 12:15 AM", "2026-03-04 00:15Z"),
        ("%F %H:%M %p", "2026-03-04 1:15 pm", "2026-03-04 13:15Z"),
        ("%F %T", "2026-03-04 24:00:00", "2026-03-05 00:00Z"),
        ("%F %R %Z%z", "2026-03-04 10:00 GMT+0100", "2026-03-04 09:00Z"),
        ("%H:%M.%Y", "10:30.2026", "2026-01-01 10:30Z"), ("%G-W%V-%u", "2020-W53-5", "2021-01-01 00:00Z"),
    ])
    func aTimeIsRead(format: String, field: String, literal: String) throws {
        let expected: [UInt8] = try CQLType.timestamp.valueBytes(ofText: literal)
        #expect(try values(format: format).value(of: field, type: .timestamp) == expected)
    }

    @Test(arguments: [
        ("%T,%f", "05:06:07,123100", "milliseconds"), ("%s.%f", "5.0001", "milliseconds"),
        ("%H%M%S%f", "0506071231", "milliseconds"), ("%H:%M %p", "13:15 AM", "%p"), ("%s.%f", "-0.5", "sign"),
        ("%a %F", "Mon 2026-03-04", "weekday"), ("%F %H:%m", "2026-03-04 10:11", "%m"), ("%Y %j", "2026 366", "%Y"),
        ("%d%m%Y", "1012024", "lacks a digit"),
    ])
    func nothingIsDroppedSilently(format: String, field: String, reason: String) throws {
        let values: CopyValues = try values(format: format)
        let fault = #expect(throws: CopyValues.Fault.self) { try values.value(of: field, type: .timestamp) }
        #expect(fault?.message.contains(reason) == true)
    }

    @Test func aLiteralNeedsAWholeYear() throws {
        let values: CopyValues = try values("COPY t FROM 'x'")
        #expect(throws: CopyValues.Fault.self) { try values.value(of: "202-01-05 03:04:05.000Z", type: .timestamp) }
    }

    @Test(arguments: ["%d.%m.%Y", "%Y-%d-%m %H:%M:%S.%f%z", "%s", "%Y%m%d%H%M%S"])
    func aDisplayFormatChangesNeitherARoundTripNorMilliseconds(format: String) throws {
        let cqlshrc: String = "[ui]\ntime_format = \(format)"
        let time: [UInt8] = try CQLType.timestamp.valueBytes(ofText: "1712111111111")
        let field: String = try values("COPY t TO 'x'", cqlshrc: cqlshrc).field(of: time, type: .timestamp)
        let reader: CopyValues = try values("COPY t FROM 'x'", cqlshrc: cqlshrc)
        #expect(try reader.value(of: field, type: .timestamp) == time)
        #expect(try reader.value(of: "1712111111111", type: .timestamp) == time)
    }
}
