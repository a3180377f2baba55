import Driver
import Shell
import ShellConsole
import Testing

@Suite struct LoginSourcesTests {
    private static let file = "/home/.cassandra/credentials"

    /// What comes of the places that may say who logs in.
    private func find(
        _ given: Login = Login(), credentialsFile: String? = nil, settings: String? = nil,
        files: FakeFiles = FakeFiles(), variables: [String: String] = [:]
    ) throws -> (login: Login, warnings: [String]) {
        var sources = LoginSources(given, credentialsFile: credentialsFile, files: files) { name in
            name == "HOME" ? "/home" : variables[name]
        }
        let login = try sources.login(settings: settings.map { ShellConfiguration($0) }, at: "cqlshrc")
        return (login, sources.warnings)
    }

    private func words(_ login: Login) -> String { "\(login.user ?? "-") \(login.password ?? "-")" }

    @Test func whatIsMoreImportantWins() throws {
        let files = FakeFiles([Self.file: "[plain_text_auth]\nusername = anna\npassword = a=b"])
        let settings = "[authentication]\nusername = anna\npassword = old"
        let variables: [String: String] = ["MARTLET_USERNAME": "anna", "MARTLET_PASSWORD": "variable"]
        let given = Login(user: "anna", password: "given")
        #expect(words(try find(given, settings: settings, files: files, variables: variables).login) == "anna given")
        #expect(words(try find(settings: settings, files: files, variables: variables).login) == "anna variable")
        #expect(words(try find(settings: settings, files: files).login) == "anna a=b")
        #expect(words(try find(settings: settings).login) == "anna old")
        #expect(words(try find().login) == "- -")
    }

    @Test func aPasswordIsNotSentForSomebodyElse() throws {
        let files = FakeFiles([Self.file: "[plain_text_auth]\nusername = anna\npassword = secret"])
        #expect(words(try find(Login(user: "bob"), files: files).login) == "bob -")
        #expect(words(try find(Login(user: "anna"), files: files).login) == "anna secret")
        #expect(words(try find(Login(password: "new"), files: files).login) == "anna new")
    }

    @Test(arguments: ["plain_text_auth", "PlainTextAuthProvider"])
    func theFileOfTheCommandLineWinsOverTheEnvironment(section: String) throws {
        let files = FakeFiles(["/home/mine": "[\(section)]\nusername = anna\npassword = secret"])
        let found: Login = try find(
            credentialsFile: "~/mine", files: files, variables: ["MARTLET_USERNAME": "bob", "MARTLET_PASSWORD": "b"]
        ).login
        #expect(words(found) == "anna secret" && found.origin == "~/mine")
    }

    @Test func theSettingsMayNameTheFile() throws {
        let files = FakeFiles(["/home/mine": "[plain_text_auth]\nusername = anna\npassword = secret"])
        let found: Login = try find(settings: "[authentication]\ncredentials = ~/mine", files: files).login
        #expect(words(found) == "anna secret")
    }

    @Test func aFileThatOthersMayReadIsNotUsed() throws {
        let files = FakeFiles()
        try files.write(Array("[plain_text_auth]\nusername = anna\npassword = p".utf8), to: Self.file, isPrivate: false)
        let (login, warnings) = try find(files: files)
        #expect(words(login) == "- -")
        #expect(warnings.count == 1 && warnings[0].contains("'chmod 600 \(Self.file)'"))
        #expect(throws: ShellOptions.ConfigurationFault.self) { try find(credentialsFile: Self.file, files: files) }
        #expect(throws: ShellOptions.ConfigurationFault.self) { try find(credentialsFile: "nowhere", files: files) }
    }

    @Test func aPasswordInSettingsThatOthersMayReadIsUsedWithAWarning() throws {
        let files = FakeFiles()
        try files.write([], to: "cqlshrc", isPrivate: false)
        let (login, warnings) = try find(settings: "[authentication]\nusername = a\npassword = p", files: files)
        #expect(words(login) == "a p")
        #expect(warnings.count == 1)
        #expect(try find(settings: "[authentication]\nusername = a", files: files).warnings.isEmpty)
    }

    @Test func credentialsAreShownWithoutTheirPassword() {
        var options = ConnectionOptions()
        options.credentials = Credentials(user: "anna", password: "s3cret")
        var text = "\(options) \(String(reflecting: options)) \(Login(user: "anna", password: "s3cret"))"
        dump(options.credentials, to: &text)
        #expect(text.contains("anna") && !text.contains("s3cret"))
    }

    @Test func aNamedFileWithoutCredentialsGetsAWarning() throws {
        #expect(try find(settings: "[authentication]\ncredentials = absent").warnings.count == 1)
        #expect(try find(credentialsFile: "a", files: FakeFiles(["a": "username = anna"])).warnings.count == 1)
    }
}
