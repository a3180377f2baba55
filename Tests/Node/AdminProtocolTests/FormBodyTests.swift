import AdminProtocol
import Testing

@Suite struct FormBodyTests {
    private func parsed(_ body: String, at path: String = "/import") -> HTTPRequest? {
        let request = HTTPRequest(
            method: "POST", path: path, query: [.init("a", "1")],
            headers: [.init("Content-Type", "application/x-www-form-urlencoded")], body: Array(body.utf8))
        let outcome = request.bytes(authority: "node").withUnsafeBytes { HTTPRequestParser().next($0) }
        guard case .request(let found, _) = outcome else { return nil }
        return found
    }

    @Test func onlyTheFormOfAnImportExtendsTheQuery() {
        #expect(parsed("a=%2Fb+c")?.parameters("a") == ["1", "/b c"])
        #expect(parsed("a=2")?.body.isEmpty == true)
        #expect(parsed("{}")?.query.count == 1)
        #expect(parsed("a=2", at: "/cleanup")?.query.count == 1)
        #expect(parsed("a=%2") == nil)
    }

    @Test(arguments: [0, 1]) func aFormIsLimited(excess: Int) {
        let long: String = "a=" + String(repeating: "b", count: FormBody.maximumByteCount - 2 + excess)
        let many: String = "a=b" + String(repeating: "&a", count: FormBody.maximumParameterCount - 1 + excess)
        for body in [long, many] { #expect((parsed(body) == nil) == (excess > 0)) }
        #expect(parsed(long, at: "/cleanup") == nil)
    }
}
