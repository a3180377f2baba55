import Environment
import Testing

@testable import S3Host

@Suite struct S3ConfigurationTests {
    static let addresses: [(String, [String: String], String)] = [
        ("b", [:], "https://b.s3.us-east-1.amazonaws.com/k"),
        ("b.c", ["region": "cn-north-1"], "https://s3.cn-north-1.amazonaws.com.cn/b.c/k"),
        ("b", ["addressing_style": "path"], "https://s3.us-east-1.amazonaws.com/b/k"),
        ("b", ["endpoint": "http://[::1]:9000/s3/"], "http://[::1]:9000/s3/b/k"),
        ("b", ["endpoint": "HTTPS://Store.test:443", "addressing_style": "virtual"], "https://b.store.test/k"),
    ]

    @Test(arguments: addresses) func addressesObjects(bucket: String, settings: [String: String], url: String) throws {
        let endpoint = try S3Configuration(settings: settings, variables: [:]).endpoint(of: bucket)
        #expect(try endpoint.origin + endpoint.path(of: "k") == url)
    }

    @Test(arguments: ["store.test:9000", "file:///a", "http://", "https://a:SECRET@store.test", "http://a/?SECRET"])
    func rejectsAnInvalidEndpointWithoutQuotingIt(url: String) async {
        let reason = await refusal {
            try S3Configuration(settings: ["endpoint": url], variables: [:]).endpoint(of: "b")
        }
        #expect(reason.contains("backup_s3_endpoint") && !reason.contains("SECRET"))
    }

    @Test func settingsPrecedeVariablesWhichPrecedeFiles() async throws {
        try await S3Fixture.run { fixture in
            try fixture.write(
                "credentials", "\u{FEFF}; a\r\n[p]\r\nAWS_ACCESS_KEY_ID=FILE # b\r\naws_secret_access_key = \"s=#\"")
            try fixture.write(
                "config",
                "[profile p]\nregion = file\nservices = s\n[services s]\ns3 =\n  endpoint_url = http://s3.test\n"
                    + "sts =\n  endpoint_url = http://sts.test\n")
            func found(_ settings: [String: String], _ variables: [String: String]) throws -> String {
                let configuration = S3Configuration(
                    settings: settings,
                    variables: variables.merging(["HOME": fixture.folder, "AWS_PROFILE": "p"]) { $1 })
                guard case .fixed(let key) = try configuration.credentialSource(region: "r") else { return "" }
                let endpoint = try configuration.endpoint(of: "b")
                return "\(key.accessKeyID) \(key.secretAccessKey) \(endpoint.region) \(endpoint.host)"
            }
            let variables = ["AWS_ACCESS_KEY_ID": "ENV\n", "AWS_SECRET_ACCESS_KEY": "e", "AWS_REGION": "env"]
            #expect(try found([:], [:]) == "FILE s=# file s3.test")
            #expect(try found([:], variables) == "ENV e env s3.test")
            #expect(try found(S3Fixture.keys, variables) == "KEYID SECRET env s3.test")
            #expect(try found(["profile": "p", "region": "set"], variables) == "FILE s=# set s3.test")
            #expect(await refusal { try found(["profile": "q"], variables) }.contains("profile q is not in"))
        }
    }

    @Test(arguments: [
        ("", "no S3 credentials"), ("HIDDEN", "Line 2 of"), ("role_arn = a", "has role_arn"),
        ("aws_secret_access_key = HIDDEN", "access key ID is missing"),
        ("aws_access_key_id = a b\naws_secret_access_key = HIDDEN", "without white space"),
    ])
    func explainsUnusableCredentials(text: String, expected: String) async throws {
        try await S3Fixture.run { fixture in
            try fixture.write("credentials", "[default]\n" + text)
            let reason = await refusal { try await fixture.open([:]).list("") }
            #expect(reason.contains(expected) && !reason.contains("HIDDEN"))
            #expect(fixture.server.requests.isEmpty)
        }
    }

    @Test func anOpenStoreUsesRotatedCredentials() async throws {
        try await S3Fixture.run { fixture in
            let store = try await fixture.open([:])
            for key in ["OLD", "NEW"] {
                try fixture.write("credentials", "[default]\naws_access_key_id = \(key)\naws_secret_access_key = s")
                try await store.put("a", [])
                #expect(fixture.server.requests.last?.headers["authorization"]?.contains("=\(key)/") == true)
            }
        }
    }

    @Test func aMissingLibraryIsNamed() async throws {
        try await S3Fixture.run { fixture in
            var without = fixture
            without.service.loadLibrary = { CurlLibrary(names: [fixture.folder + "/missing.so"]) }
            #expect(await refusal { try await without.open() }.contains("libcurl4"))
        }
    }
}
