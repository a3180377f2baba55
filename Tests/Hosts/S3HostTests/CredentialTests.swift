import Environment
import Synchronization
import SystemHost
import Testing

@testable import S3Host

/// The sources of temporary credentials. One loopback server plays both the source and the bucket.
@Suite struct CredentialTests {
    private static func json(_ key: String, hour: Int) -> String {
        """
        {"Version": 1, "AccessKeyId": "\(key)", "SecretAccessKey": "HIDDEN", "Token": "T\(key)",
         "Expiration": "2013-05-24T0\(hour):00:00.123456+00:00"}
        """
    }

    private func open(_ source: String, _ fixture: S3Fixture) async throws -> any ObjectStore {
        let folder = fixture.folder + "/.aws"
        var variables = [
            "HOME": fixture.folder, "AWS_ENDPOINT_URL_STS": fixture.url,
            "AWS_EC2_METADATA_SERVICE_ENDPOINT": fixture.url + "/bucket/",
        ]
        switch source {
        case "web":
            variables.merge(["AWS_WEB_IDENTITY_TOKEN_FILE": folder + "/token", "AWS_ROLE_ARN": "arn:a/b"]) { $1 }
        case "container":
            variables.merge([
                "AWS_CONTAINER_CREDENTIALS_FULL_URI": fixture.url,
                "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": folder + "/token",
            ]) { $1 }
        case "process": try fixture.write("config", "[default]\ncredential_process = \"cat\" '\(folder)/output'")
        default: break
        }
        var service = S3Service(
            variables: variables.map { ($0, $1) }, time: fixture.time, entropy: fixture.host.entropy)
        service.loadLibrary = fixture.service.loadLibrary
        return try await service.open(
            bucket: "bucket", settings: ["endpoint": fixture.url, "instance_profile": "\(source == "instance")"])
    }

    private func offer(_ key: String, hour: Int, _ source: String, _ fixture: S3Fixture) throws {
        let json = Self.json(key, hour: hour)
        try fixture.write("token", "proof+\(key)\n")
        try fixture.write("output", json.replacing("\"Token", with: "\"SessionToken"))
        let xml = """
            <AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>\(key)</AccessKeyId>
            <SecretAccessKey>HIDDEN</SecretAccessKey><SessionToken>T\(key)</SessionToken><Expiration>2013-05-24T0\(hour):00:00Z</Expiration>
            </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>
            """
        let bodies = ["web": [xml], "container": [json], "instance": ["proof+\(key)", "role", json]]
        fixture.server.script(bodies[source, default: []].map { .http(200, $0) })
    }

    @Test(arguments: ["web", "container", "process", "instance"]) func areRenewedBeforeTheyExpire(source: String)
        async throws
    {
        try await S3Fixture.run { fixture in
            let store = try await open(source, fixture)
            func token(atMinute minute: Int64) async throws -> String? {
                fixture.time.wallOffsetSeconds.store(minute * 60, ordering: .relaxed)
                try await store.put("a", [])
                return fixture.server.requests.last?.headers["x-amz-security-token"]
            }
            try offer("OLD", hour: 1, source, fixture)
            #expect(try await token(atMinute: 0) == "TOLD")
            let count = fixture.server.requests.count
            #expect(try await token(atMinute: 40) == "TOLD" && fixture.server.requests.count == count + 1)
            // A renewal that fails does not fail the request.
            if source == "process" {
                try fixture.write("output", "HIDDEN")
            } else {
                fixture.server.script([.http(503)])
            }
            #expect(try await token(atMinute: 46) == "TOLD")
            try offer("NEW", hour: 2, source, fixture)
            #expect(try await token(atMinute: 47) == "TNEW")
            let asked = try #require(fixture.server.requests.dropLast().last)
            switch source {
            case "web":
                #expect(
                    String(decoding: asked.body, as: UTF8.self).hasSuffix(
                        "RoleArn=arn%3Aa%2Fb&RoleSessionName=martlet&WebIdentityToken=proof%2BNEW"))
            case "container": #expect(asked.headers["authorization"] == "proof+NEW")
            case "instance":
                #expect(
                    asked.headers["x-aws-ec2-metadata-token"] == "proof+NEW"
                        && asked.key == "latest/meta-data/iam/security-credentials/role")
            default: break
            }
            try fixture.write("output", "HIDDEN")
            fixture.server.script([.http(403, "HIDDEN")])
            let reason = await refusal { try await token(atMinute: 121) }
            #expect(reason.contains("Cannot get credentials") && !reason.contains("HIDDEN"))
        }
    }

    @Test func theMetadataServiceIsNotAskedByDefault() async throws {
        try await S3Fixture.run { fixture in
            #expect(await refusal { try await open("none", fixture).list("") }.contains("backup_s3_instance_profile"))
            #expect(fixture.server.requests.isEmpty)
        }
    }

    /// Choosing a source sends nothing.
    @Test(arguments: ["http://agent.test/", "http://127.0.0.1.agent.test/", "http://127.0.0.1:1@agent.test/"])
    func aContainerTokenIsNotSentInTheClear(url: String) async {
        let configuration = S3Configuration(settings: [:], variables: ["AWS_CONTAINER_CREDENTIALS_FULL_URI": url])
        #expect(await refusal { try configuration.credentialSource(region: "r") }.contains("must use HTTPS"))
    }

    @Test(arguments: [
        ("exit 3", "status 3"), ("echo a; kill -9 $$", "status 137"), ("head -c 2000000 /dev/zero", "printed more"),
    ])
    func aCommandThatFailsSaysHow(command: String, reason: String) {
        let failure = #expect(throws: SecretCommand.Failure.self) { try SecretCommand.output(of: command) }
        #expect(failure?.description.contains(reason) == true)
    }

    @Test func objectsAreCreatedWithTheirClassAndKey() async throws {
        try await S3Fixture.run { fixture in
            let store = try await fixture.open(
                S3Fixture.keys.merging(["storage_class": "STANDARD_IA", "sse_kms_key_id": "alias/k"]) { $1 })
            try await store.put("small", [])
            try await store.uploadParts("large").finish()
            #expect(
                fixture.server.requests.map { $0.headers["x-amz-storage-class"] } == [
                    nil, "STANDARD_IA", nil, nil, nil,
                ])
            #expect(
                fixture.server.requests.map { $0.headers["x-amz-server-side-encryption-aws-kms-key-id"] } == [
                    "alias/k", "alias/k", nil, nil, nil,
                ])
        }
    }
}
