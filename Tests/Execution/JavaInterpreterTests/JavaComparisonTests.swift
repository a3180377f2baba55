import DataModel
import Glibc
import JavaInterpreter
import Primitives
import Testing

@Suite struct JavaComparisonTests {
    /// Set by `tools/test java`.
    private static let seed: UInt64? = getenv("MARTLET_JAVA_SEED").flatMap { UInt64(String(cString: $0)) }

    /// Calls of each library member. Raise it after a change to the library.
    private static let drawCount: Int = getenv("MARTLET_JAVA_DRAWS").flatMap { Int(String(cString: $0)) } ?? 4

    @Test func bodiesHaveTheOutcomesRecordedFromJava() throws {
        let cases = try recordedCases()
        #expect(cases.count > 50)
        for (body, expected) in cases { #expect(outcome(body) == expected, "\(body)") }
    }

    @Test(arguments: ["GMT+5:3", "GMT+5:"]) func aMalformedTimeZoneIsRefused(name: String) {
        #expect(outcome("TimeZone.getTimeZone(\"\(name)\"); return null;") == "refused")
    }

    @Test func anIPv6AddressHasTheHashCodeOfJava() {
        let bytes: [UInt8] = [254, 128, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255]
        #expect(outcome(#"return "" + a.hashCode();"#, [.inet], [bytes]) == "-41943041")
    }

    @Test(.enabled(if: seed != nil)) func randomBodiesHaveTheOutcomesOfJavacAndJava() throws {
        let seed: UInt64 = try #require(Self.seed)
        var programs = ProgramGenerator(seed: seed)
        var calls = CallGenerator(random: SeededGenerator(seed: seed))
        var bodies: [String] = try recordedCases().map(\.body) + (0..<1_000).map { _ in programs.body() }
        for method in try CallGenerator.methods() {
            bodies += Set((0..<Self.drawCount).compactMap { _ in calls.body(calling: method) }).sorted()
        }

        let expected: [String] = try outcomesInJava(bodies)

        #expect(expected.count == bodies.count)
        #expect(expected.count { $0 == "refused" } < 600)
        for (body, java) in zip(bodies, expected) where outcome(body) != java {
            Issue.record("Seed \(seed): \(body) → \(outcome(body)), but in Java \(java)")
        }
    }

    private func outcomesInJava(_ bodies: [String]) throws -> [String] {
        var template: [CChar] = Array("\(P_tmpdir)/martlet-java-XXXXXX".utf8CString)
        let descriptor: Int32 = mkstemp(&template)
        let path = String(decoding: template.dropLast().map { UInt8($0) }, as: UTF8.self)
        defer { unlink(path) }
        let file = try #require(fdopen(descriptor, "w"))
        for body in bodies { fputs(body + "\n", file) }
        fclose(file)
        let command: [String] = [
            "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dfile.encoding=UTF-8",
            resources + "Reference.java", path, path,
        ]
        let arguments: [UnsafeMutablePointer<CChar>?] = command.map { strdup($0) }
        defer { for argument in arguments { free(argument) } }
        var (process, status): (pid_t, Int32) = (0, -1)
        if posix_spawnp(&process, "java", nil, nil, arguments + [nil], [nil]) == 0 { waitpid(process, &status, 0) }
        try #require(status == 0, "java failed or is not installed")
        return try lines(of: path)
    }
}
