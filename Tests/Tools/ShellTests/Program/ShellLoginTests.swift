import CQL
import Environment
import Shell
import ShellConsole
import Testing

@testable import DriverTests

@Suite struct ShellLoginTests {
    /// Runs the shell against a server that wants the password `secret`.
    private func run(
        _ terminal: FakeTerminal, files: FakeFiles = FakeFiles(), password: String? = "secret",
        _ change: @Sendable (inout ShellOptions) -> Void = { _ in }
    ) throws -> Int32 {
        let fake = try FakeWorld(FakeBehaviour(password: password))
        var options = ShellOptions()
        options.hostName = fake.address.hostText
        options.isColored = false
        change(&options)
        let chosen: ShellOptions = options
        return try fake.run { host in
            await ShellProgram.run(options: chosen, terminal: terminal, files: files, host: host)
        }
    }

    @Test func aPersonIsAskedWhenTheServerWantsToKnow() throws {
        let terminal = FakeTerminal(["anna", "secret", "\u{04}"], isTerminal: true)
        #expect(try run(terminal) == 0)
        #expect(terminal.errors.hasPrefix("Username: Password: "))
        #expect(terminal.output.contains("anna@martlet> "))
    }

    @Test func onlyThePasswordIsAskedForWhenTheUserIsKnown() throws {
        let terminal = FakeTerminal(["secret", "\u{04}"], isTerminal: true)
        #expect(try run(terminal) { $0.login = Login(user: "anna") } == 0)
        #expect(terminal.errors.hasPrefix("Password: "))
    }

    @Test func nobodyIsAskedByAServerThatTakesEverybody() throws {
        let terminal = FakeTerminal(["\u{04}"], isTerminal: true)
        #expect(try run(terminal, password: nil) { $0.login = Login(user: "anna") } == 0)
        #expect(!terminal.errors.contains("Password"))
    }

    @Test func aScriptIsToldHowToLogIn() throws {
        let terminal = FakeTerminal()
        #expect(try run(terminal) { $0.statements = "SELECT 1" } == 1)
        #expect(terminal.errors.hasPrefix("Connection error: the server requires authentication: use -u NAME"))
        #expect(terminal.errors.contains("MARTLET_PASSWORD"))
    }

    @Test func aWrongPasswordIsOneLineThatSaysWhereItIsFrom() throws {
        let terminal = FakeTerminal()
        let status: Int32 = try run(terminal) { options in
            options.login.add(user: "anna", password: "guess", from: "~/mine")
            options.statements = "SELECT 1"
        }
        #expect(status == 1)
        #expect(terminal.errors.hasPrefix("Connection error: AuthenticationFailed: Error from server: code=0100 "))
        #expect(terminal.errors.hasSuffix("; the password came from ~/mine\n") && !terminal.errors.contains("guess"))
    }

    @Test func loginGoesOnAsSomebodyElseOrSaysWhyNot() throws {
        let terminal = FakeTerminal()
        let status: Int32 = try run(terminal) { options in
            options.login = Login(user: "anna", password: "secret")
            options.statements = "LOGIN bob 'secret'\nLOGIN eve 'guess'\nLOGIN eve\nSELECT 1"
        }
        #expect(status == 2)
        let lines: [Substring] = terminal.errors.split(separator: "\n")
        #expect(lines.count == 2 && lines[0].contains("Bad credentials"))
        #expect(lines.last?.hasSuffix("LOGIN needs a password: LOGIN eve '<password>'") == true)
    }

    @Test func passwordsAreNotRemembered() throws {
        let files = FakeFiles()
        let typed: [String] = [
            "LOGIN bob 'p1'; LOGIN eve p2\r", "USE k; LOGIN bob 'p3'\r",
            "CREATE ROLE a WITH PASSWORD = 'p3'\rAND LOGIN = true;\r",
            "CREATE USER b WITH PASSWORD $$p4$$; -- it's\r", "SELECT 'p5';\r", "HISTORY\r", "\u{04}",
        ]
        #expect(try run(FakeTerminal(typed, isTerminal: true), files: files, password: nil) == 0)
        #expect(
            files.text("/home/.martlet/history") == """
                SELECT 'p5';
                HISTORY

                """)
        #expect(!files.isOpenToOthers("/home/.martlet/history"))
    }

    @Test func anErrorOfSyntaxDoesNotShowThePassword() throws {
        let fake = FakeBehaviour { request in
            request.text.hasPrefix("CREATE") ? .error(.syntaxError(message: "line 1:38 mismatched input 'AN'")) : .void
        }
        let world = try FakeWorld(fake)
        let terminal = FakeTerminal()
        var options = ShellOptions()
        options.hostName = world.address.hostText
        options.statements = "CREATE ROLE a WITH PASSWORD = 'geheim' AN LOGIN = true"
        let chosen: ShellOptions = options
        let status: Int32 = try world.run { host in
            await ShellProgram.run(options: chosen, terminal: terminal, files: FakeFiles(), host: host)
        }
        #expect(status == 2 && terminal.errors.contains("    CREATE ROLE a ***"))
        #expect(!terminal.errors.contains("geheim"))
    }
}
