import Shell
import Testing

@testable import ShellConsole

@Suite struct ShellConfigurationTests {
    @Test func settingsOfAFileAreTaken() throws {
        var options = ShellOptions()
        try options.apply(
            ShellConfiguration(
                """
                ; a comment
                [connection]
                hostname = db
                PORT: 9043
                request_timeout = 30

                [authentication]
                username=anna
                keyspace = ks
                [ui]
                color = off
                time_format = %d.%m.%Y %H:%M:%S.%f
                float_precision = 7
                [tracing]
                max_trace_wait = 3
                nonsense
                """))
        #expect(options.hostName == "db" && options.port == 9_043 && options.requestTimeout == .seconds(30))
        #expect(options.keyspace == "ks" && options.isColored == false)
        #expect(options.timeFormat?.text(milliseconds: 1_234) == "01.01.1970 00:00:01.234000")
        #expect(options.floatPrecision == 7 && options.traceWaitLimit == .seconds(3))
    }

    @Test func theSectionForTLSIsTaken() throws {
        var options = ShellOptions()
        #expect(!options.usesTLS && options.security.validates && options.security.checksHost)
        try options.apply(
            ShellConfiguration(
                """
                [connection]
                ssl = true
                [ssl]
                certfile = ~/authority.pem
                usercert = me.pem
                userkey = me.key
                [certfiles]
                Node1.Example = one.pem
                """))
        #expect(options.usesTLS && options.security.validates && options.security.checksHost)
        #expect(options.security.certificateFile == "me.pem" && options.security.keyFile == "me.key")
        #expect(options.security.trustFile(for: "node2") == "~/authority.pem")
        #expect(options.security.trustFile(for: "NODE1.example") == "one.pem")
    }

    @Test(arguments: [
        ("validate = False", false, true), ("validate = no", true, true), ("check_hostname = false", true, false),
    ])
    func onlyThePlainWordSwitchesAChecksOff(line: String, validates: Bool, checksHost: Bool) throws {
        var options = ShellOptions()
        try options.apply(ShellConfiguration("[ssl]\n\(line)"))
        #expect(options.security.validates == validates && options.security.checksHost == checksHost)
    }

    @Test(arguments: ["port = 0", "port = 65536", "port = x", "timeout = 0", "ssl = tru"])
    func valuesThatCannotBeUsedAreRefused(line: String) {
        var options = ShellOptions()
        #expect(throws: ShellOptions.ConfigurationFault.self) {
            try options.apply(ShellConfiguration("[connection]\n\(line)"))
        }
    }

    @Test func commentsAndQuotesAreRemovedExceptFromFreeText() throws {
        let file = ShellConfiguration(
            "[connection]\nhostname = db  # it's new\nport = \"9043\" ; old\n[authentication]\npassword = 'a' #b")
        var options = ShellOptions()
        try options.apply(file)
        #expect(options.hostName == "db" && options.port == 9_043)
        #expect(file["authentication", "password"] == "'a' #b")
    }

    @Test func nothingChangesNothing() throws {
        var options = ShellOptions()
        try options.apply(ShellConfiguration(""))
        #expect(options.hostName == "127.0.0.1" && options.port == 9_042 && options.isColored == nil)
    }

    @Test func secondsMayHaveAFraction() throws {
        var options = ShellOptions()
        try options.apply(ShellConfiguration("[tracing]\nmax_trace_wait = 10.0\n[connection]\ntimeout = 0.5"))
        #expect(options.traceWaitLimit == .seconds(10) && options.connectTimeout == .milliseconds(500))
        #expect(options.warnings.isEmpty)
    }

    @Test func settingsWithoutEffectAreNamedOnce() throws {
        var options = ShellOptions()
        try options.apply(
            ShellConfiguration(
                "[ui]\ntimezone = Europe/Berlin\ncolor = on\n\nstray\n[copy]\nttl = 3\nnumprocesses = 2\n[copy-to]\nttl = 3"
            ))
        let names = "[copy] numprocesses, [copy-to] ttl, [ui] timezone, line 5"
        #expect(options.warnings == ["these cqlshrc settings have no effect: \(names)."])
    }

    @Test func copyTakesItsDefaultsFromTheMostSpecificSection() throws {
        let file = ShellConfiguration(
            "[copy]\nheader = true\ndelimiter = |\nttl = 3\nnull = a\n[copy-to]\nnull = b\n[copy:ks.t]\ndelimiter = ';'"
        )
        func options(_ text: String) throws -> CopyOptions {
            try #require(CopyCommand.parse(text, defaults: file, keyspace: "ks")).get().options
        }
        let written: CopyOptions = try options("COPY t TO STDOUT")
        #expect(written.hasHeader && written.dialect.delimiter == UInt8(ascii: ";") && written.null == "b")
        let read: CopyOptions = try options("COPY u FROM STDIN WITH HEADER = false")
        #expect(!read.hasHeader && read.dialect.delimiter == UInt8(ascii: "|"))
        #expect(read.null == "a" && read.timeToLive == 3)
    }

    @Test func timestampsAreShownInTheConfiguredZone() throws {
        let offset: DisplayZone.Offset = { $0 < 86_400 ? -12_600 : 7_200 }
        var options = ShellOptions()
        try options.apply(ShellConfiguration("[ui]\ntimezone = A/B")) { $0 == "A/B" ? offset : nil }
        #expect(options.warnings.isEmpty)
        #expect(options.timeFormat?.text(milliseconds: 1_234) == "1969-12-31 20:30:01.234000-0330")
        #expect(options.timeFormat?.text(milliseconds: 86_400_000) == "1970-01-02 02:00:00.000000+0200")
        #expect(options.timeFormat?.text(milliseconds: .max) == nil)
        try options.apply(ShellConfiguration("[ui]\ntimezone = A/B\ntime_format = %s")) { _ in offset }
        #expect(options.timeFormat?.text(milliseconds: 5_000) == "5")
    }

    @Test func aTimeFormatWithAnUnsupportedDirectiveIsNotUsed() throws {
        var options = ShellOptions()
        try options.apply(ShellConfiguration("[ui]\ntime_format = %d %Q %Y"))
        #expect(options.timeFormat == nil && options.warnings.first?.contains("[ui] time_format") == true)
    }
}
