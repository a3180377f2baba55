import Environment
import Glibc
import SystemHost
import Testing

@Suite struct LocalProcessTests {
    /// Waits until a child of this process has ended and is forgotten.
    private func reap(_ process: Int32) -> Int32 {
        var status: Int32 = -1
        while waitpid(process, &status, 0) < 0, errno == EINTR {}
        return status
    }

    @Test func startsAProgramThatWritesIntoItsLog() async throws {
        try await withOperatingSystem { _, folder in
            let log: String = folder + "/log"
            for word in ["one", "two"] {
                let script = "echo $0; echo error >&2; read line || echo no input"
                let process: Int32 = try LocalProcess.start("/bin/sh", ["-c", script, word], log: log)
                #expect(reap(process) == 0)
            }
            let text = String(decoding: try SmallFiles.read(log), as: UTF8.self)
            #expect(text == "one\nerror\nno input\ntwo\nerror\nno input\n")
        }
    }

    @Test func startsItInASessionOfItsOwnWithoutOurDescriptors() async throws {
        try await withOperatingSystem { _, folder in
            let log: String = folder + "/log"
            let opened: Int32 = open("/dev/null", O_RDONLY)
            defer { close(opened) }
            let script = "[ $(cut -d ' ' -f 6 /proc/$$/stat) = $$ ] && echo own; [ -e /proc/$$/fd/$0 ] || echo closed"
            let process: Int32 = try LocalProcess.start("/bin/sh", ["-c", script, String(opened)], log: log)
            #expect(reap(process) == 0)
            #expect(String(decoding: try SmallFiles.read(log), as: UTF8.self) == "own\nclosed\n")
        }
    }

    @Test func seesAProcessUntilItEnds() throws {
        let process: Int32 = try LocalProcess.start("/bin/cat", ["--", "/dev/zero"], log: "/dev/null")
        #expect(LocalProcess.commandLine(of: process) == ["/bin/cat", "--", "/dev/zero"])
        #expect(!LocalProcess.hasExited(process))
        #expect(LocalProcess.send(.kill, to: process))
        #expect(reap(process) & 0x7F == SIGKILL)
        #expect(LocalProcess.commandLine(of: process) == nil)
        #expect(LocalProcess.hasExited(process))
        #expect(!LocalProcess.send(.terminate, to: process))
    }

    @Test func endsAProcessThatIsAsked() throws {
        let process: Int32 = try LocalProcess.start("/bin/cat", ["/dev/zero"], log: "/dev/null")
        #expect(LocalProcess.send(.terminate, to: process))
        #expect(reap(process) & 0x7F == SIGTERM)
    }

    @Test func seesThatAProcessHasEndedThatNobodyAskedFor() throws {
        let process: Int32 = try LocalProcess.start("/bin/true", [], log: "/dev/null")
        for _ in 0..<10_000 where !LocalProcess.hasExited(process) { usleep(1_000) }
        #expect(LocalProcess.hasExited(process))
        #expect(LocalProcess.commandLine(of: process) == nil)
        #expect(reap(process) == 0)
    }

    @Test func matchesListenersByAddress() {
        let table = """
            0: 0100007F:0001 00000000:0000 0A 0 0 0 0 0 11
            1: 0000000000000000FFFF00000200007F:0001 0:0000 0A 0 0 0 0 0 12
            2: 00000000:0002 00000000:0000 0A 0 0 0 0 0 13
            3: 0100000A:0002 0200000A:9999 01 0 0 0 0 0 14
            """
        func found(_ host: [UInt8], _ port: UInt16) -> [String] {
            LocalProcess.listeners(table, at: SocketAddress(host: host, port: port))
        }
        #expect(found([127, 0, 0, 1], 1) == ["socket:[11]"])
        #expect(found([127, 0, 0, 2], 1) == ["socket:[12]"], "Java listens at mapped addresses")
        #expect(found([127, 0, 0, 3], 1).isEmpty)
        #expect(found([127, 0, 0, 3], 2) == ["socket:[13]"] && found([10, 0, 0, 1], 2) == ["socket:[13]"])
        #expect(found([10, 0, 0, 2], 2).isEmpty, "a wildcard does not stand for another machine")
    }

    @Test func knowsItself() throws {
        #expect(LocalProcess.commandLine(of: getpid())?.first == CommandLine.arguments.first)
        #expect(LocalProcess.executablePath?.hasPrefix("/") == true)
        #expect(LocalProcess.workingDirectory?.hasPrefix("/") == true)
        #expect(!LocalProcess.send(.kill, to: 0))
        #expect(!LocalProcess.send(.kill, to: -1))
        #expect(LocalProcess.commandLine(of: 0) == nil)
    }

    @Test func tellsWhatCannotBeStarted() throws {
        #expect(throws: DiskError.notFound(path: "/nowhere/program")) {
            try LocalProcess.start("/nowhere/program", [], log: "/dev/null")
        }
        #expect(throws: DiskError.self) { try LocalProcess.start("/bin/true", [], log: "/nowhere/log") }
    }
}
