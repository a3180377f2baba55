import Environment
import Primitives
import Shell
import ShellConsole
import Testing

@testable import DriverTests

/// What people are told of a file that is not UTF-8.
@Suite struct EncodingAdviceTests {
    private func advice(_ bytes: [UInt8]) throws -> String {
        let fake = try FakeWorld(FakeBehaviour())
        let terminal = FakeTerminal()
        var options = ShellOptions()
        options.hostName = fake.address.hostText
        options.file = "a"
        let chosen: ShellOptions = options
        let status = try fake.run { host in
            await ShellProgram.run(
                options: chosen, terminal: terminal, files: FakeFiles(bytes: ["a": bytes]), host: host)
        }
        #expect(status == 2 && terminal.output.isEmpty)
        return terminal.errors
    }

    @Test func aDamagedPlaceInUTF8IsNamedAndNoOtherEncodingProposed() throws {
        #expect(
            try advice(Array("-- Zoë, José\n-- Zo".utf8) + [0xEB, 0x0A] + Array("-- 東京\n".utf8))
                == "Can't read 'a': it is UTF-8 with an invalid sequence: line 2, column 6 has the byte 0xEB; correct it there. "
                + "No statements were executed.\n")
        #expect(try advice(Array("-- 東京 ".utf8) + [0xE6, 0x9D]).contains("with an invalid sequence: line 1, column 7"))
        // The good characters stand long before the damaged one.
        let long: [UInt8] = Array("-- Zoë\n".utf8) + [UInt8](repeating: 0x0A, count: 300_000)
        #expect(
            try advice(long + [0x2D, 0x2D, 0xEB, 0x0A]).contains("with an invalid sequence: line 300002, column 3"))
    }

    @Test(
        arguments: [
            // 東京都, テスト in Shift-JIS.
            [
                0x31, 0x2C, 0x93, 0x8C, 0x8B, 0x9E, 0x93, 0x73, 0x0A, 0x32, 0x2C, 0x83, 0x65, 0x83, 0x58, 0x83, 0x67,
                0x0A,
            ],
            // 张伟, 北京市 in GB18030.
            [0x31, 0x2C, 0xD5, 0xC5, 0xCE, 0xB0, 0x0A, 0x32, 0x2C, 0xB1, 0xB1, 0xBE, 0xA9, 0xCA, 0xD0, 0x0A],
            // 서울, 부산 in EUC-KR.
            [0x31, 0x2C, 0xBC, 0xAD, 0xBF, 0xEF, 0x0A, 0x32, 0x2C, 0xBA, 0xCE, 0xBB, 0xEA, 0x0A],
        ] as [[UInt8]])
    func textOfEastAsiaIsNotCalledWestern(bytes: [UInt8]) throws {
        let text: String = try advice(bytes)
        #expect(
            text.contains("save the text as UTF-8, because Shift-JIS, GB18030 and similar encodings are not supported")
        )
        #expect(!text.contains("--encoding"))
    }

    @Test(
        arguments: [
            // Анна, Москва.
            (
                TextEncoding.windows1251,
                [0x31, 0x2C, 0xC0, 0xED, 0xED, 0xE0, 0x0A, 0x2C, 0xCC, 0xEE, 0xF1, 0xEA, 0xE2, 0xE0]
            ),
            // São João, informação.
            (.windows1252, [0x53, 0xE3, 0x6F, 0x20, 0x4A, 0x6F, 0xE3, 0x6F, 0x2C, 0x6D, 0x61, 0xE7, 0xE3, 0x6F, 0x0A]),
        ] as [(TextEncoding, [UInt8])])
    func anEncodingThatIsKnownIsProposed(encoding: TextEncoding, bytes: [UInt8]) throws {
        #expect(try advice(bytes).contains("; use --encoding \(encoding.rawValue)."))
    }
}
