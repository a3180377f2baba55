import Driver
import Environment
import NodeCore
import Nodetool
import Synchronization
import SystemHost
import Testing

/// What a node makes of settings about encryption.
@Suite struct SecureNodeTests {
    private static let prefix = "client_encryption_options."

    private static func encryption(_ others: [String: String]) -> [String: String] {
        var settings: [String: String] = SecureNode.encryption
        for (name, value) in others { settings[prefix + name] = value }
        return settings
    }

    // MARK: Clients

    @Test func clientsConnectWithTLSAndAreListedSo() async throws {
        try await SecureNode.run(SecureNode.encryption) { node in
            let connection = try await node.connect(try Certificates.client())
            let result = try await connection.query("SELECT ssl_enabled, ssl_protocol FROM system_views.clients")
            let row = try #require(result.rows.map { $0 }.first)
            #expect(try row["ssl_enabled", as: Bool.self] == true)
            #expect(try row["ssl_protocol", as: String.self] == "TLSv1.3")
            connection.close()
            await #expect(throws: ClientError.self) { _ = try await node.connect(nil) }
            await #expect(throws: ClientError.self) {
                _ = try await node.connect(try Certificates.client(trusting: "stranger-authority"))
            }
        }
    }

    @Test func withOptionalBothKindsOfClientsConnect() async throws {
        try await SecureNode.run(SecureNodeTests.encryption(["optional": "true"])) { node in
            for security in [try Certificates.client(), nil] {
                let connection = try await node.connect(security)
                _ = try await connection.query("SELECT key FROM system.local")
                connection.close()
            }
        }
    }

    @Test func silentConnectionsCountAgainstTheLimits() async throws {
        var settings: [String: String] = SecureNode.encryption
        settings["native_transport_max_concurrent_connections"] = "1"
        try await SecureNode.run(settings, shards: 1) { node in
            let silent = StreamOwner(node.host.loops[0])
            _ = try await node.host.network.connect(
                to: node.node.clientAddress, on: node.host.loops[0], timeout: .seconds(5)
            ) { silent }
            await #expect(throws: ClientError.self) { _ = try await node.connect(try Certificates.client()) }
            await silent.close()
            _ = await silent.ending()
        }
    }

    @Test func aClientWhoseCertificateWasMadeForTooLongIsRefused() async throws {
        var settings: [String: String] = SecureNodeTests.encryption([
            "require_client_auth": "true", "trusted_certificates": Certificates.path("authority.pem"),
            "max_certificate_validity_period": "36522d",
        ])
        // Those of the tests are good for 36,523 days.
        try await SecureNode.run(settings) { node in
            await #expect(throws: ClientError.self) {
                _ = try await node.connect(try Certificates.client(as: "client"))
            }
        }
        settings["client_encryption_options.max_certificate_validity_period"] = "36523d"
        try await SecureNode.run(settings) { node in
            try await node.connect(try Certificates.client(as: "client")).close()
        }
    }

    // MARK: Settings that cannot be

    @Test func whatIsMissingIsNamed() async throws {
        let enabled = ["client_encryption_options.enabled": "true"]
        #expect(
            try await SecureNode.refusal(enabled)
                == "TLS requires the setting client_encryption_options.certificate as well as client_encryption_options.key: "
                + "the path of a PEM file.")
        #expect(
            try await SecureNode.refusal(["client_encryption_options.optional": "true"])
                == "client_encryption_options.optional makes TLS optional for clients, and requires "
                + "client_encryption_options.enabled.")
        #expect(
            try await SecureNode.refusal(SecureNodeTests.encryption(["require_client_auth": "true"]))
                == "client_encryption_options.require_client_auth requires client_encryption_options.trusted_certificates: the "
                + "CAs that sign client certificates.")
    }

    @Test func filesThatCannotBeUsedAreNamed() async throws {
        func refusal(_ name: String, _ file: String) async throws -> String {
            try await SecureNode.refusal(SecureNodeTests.encryption([name: Certificates.path(file)]))
        }
        let (certificate, key) = (Certificates.path("server.pem"), Certificates.path("server.key"))
        let other: String = Certificates.path("client.key")
        #expect(
            try await refusal("key", "client.key")
                == "The key in \(other) (client_encryption_options.key) does not match the certificate in \(certificate) "
                + "(client_encryption_options.certificate).")
        #expect(
            try await refusal("certificate", "expired.pem").hasSuffix(
                "expired.pem (client_encryption_options.certificate) expired on 2002-02-02."))
        #expect(
            try await refusal("certificate", "early.pem").hasSuffix(
                "early.pem (client_encryption_options.certificate) is not valid before 2099-01-01."))
        #expect(
            try await refusal("certificate", "server.key")
                == "There is no PEM certificate in \(key) (client_encryption_options.certificate).")
        #expect(
            try await refusal("key", "server.pem")
                == "There is no PEM private key in \(certificate) (client_encryption_options.key).")
        #expect(
            try await refusal("key", "locked.key").hasSuffix(
                "is protected by a passphrase; only unencrypted keys are supported."))
        #expect(
            try await refusal("key", "nothing.key").hasSuffix(
                "nothing.key of client_encryption_options.key cannot be read: it does not exist."))
        #expect(
            try await refusal("trusted_certificates", "server.key")
                == "There is no PEM certificate in \(key) (client_encryption_options.trusted_certificates).")
    }

    // MARK: The admin port

    @Test func theAdminPortListensElsewhereOnlyWithTLSAndPasswords() async throws {
        let elsewhere = ["admin_address": "0.0.0.0"]
        #expect(
            try await SecureNode.refusal(elsewhere)
                == "The admin_address 0.0.0.0 is reachable from other machines, which requires encryption and authentication: also set "
                + "admin_tls_certificate, admin_tls_key, admin_password_file, or use a loopback address.")
        var settings: [String: String] = elsewhere
        settings["admin_tls_certificate"] = Certificates.path("server.pem")
        settings["admin_tls_key"] = Certificates.path("server.key")
        #expect(try await SecureNode.refusal(settings).contains(": also set admin_password_file, or"))
        settings["admin_tls_key"] = nil
        #expect(try await SecureNode.refusal(settings).contains(": also set admin_tls_key, admin_password_file, or"))
        #expect(
            try await SecureNode.refusal(["admin_tls_key": Certificates.path("server.key")])
                == "TLS requires the setting admin_tls_certificate as well as admin_tls_key: the path of a PEM file.")
    }

    @Test func nodetoolAsksAnAdminPortWithTLSAndAPassword() async throws {
        try await withFolder { folder in
            try SmallFiles.write(Array("anna s3cret\n".utf8), to: folder + "/passwords")
            let settings: [String: String] = [
                "admin_address": "0.0.0.0", "admin_password_file": folder + "/passwords",
                "admin_tls_certificate": Certificates.path("server.pem"),
                "admin_tls_key": Certificates.path("server.key"),
            ]
            try await SecureNode.run(settings) { node in
                let port = String(try #require(node.node.adminAddress).port)
                let trust: String = Certificates.path("authority.pem")
                let tool = Tool(host: node.host, port: port)
                let login: [String] = ["-u", "anna", "-pw", "s3cret"]
                let secure: [String] = ["--ssl", "--cafile", trust]
                #expect(await tool.run(login + secure + ["version"]).status == 0)
                #expect(await tool.run(login + secure + ["-h", "localhost", "flush"]).status == 0)
                #expect(await tool.run(secure + ["version"]).status == 1)
                let plain = await tool.run(login + ["version"])
                #expect(plain.status == 2)
                #expect(plain.errors.contains("If its admin port requires TLS, use --ssl."), "\(plain.errors)")
                #expect(await tool.run(login + ["flush"]).errors.contains("use --ssl."))
                let untrusted = await tool.run(login + ["--ssl", "version"])
                #expect(untrusted.status == 2)
                #expect(
                    untrusted.errors.contains("is not trusted; pass the CA certificates with --cafile FILE"),
                    "\(untrusted.errors)")
                #expect(await tool.run(login + ["--ssl", "--insecure-no-verify", "version"]).status == 0)
                let noTrust = await tool.run(["--ssl", "--cafile", folder + "/passwords", "version"])
                #expect(noTrust.status == 1)
                #expect(noTrust.errors.contains("contains no PEM certificate"), "\(noTrust.errors)")
            }
        }
    }

    @Test func operatorsShowACertificateWhereThatIsWanted() async throws {
        var settings: [String: String] = [
            "admin_tls_certificate": Certificates.path("server.pem"), "admin_tls_key": Certificates.path("server.key"),
            "admin_tls_require_client_auth": "true",
        ]
        #expect(
            try await SecureNode.refusal(settings)
                == "admin_tls_require_client_auth requires admin_tls_trusted_certificates: the CAs that sign "
                + "client certificates.")
        settings["admin_tls_trusted_certificates"] = Certificates.path("authority.pem")
        try await SecureNode.run(settings) { node in
            let tool = Tool(host: node.host, port: String(try #require(node.node.adminAddress).port))
            let secure: [String] = ["--ssl", "--cafile", Certificates.path("authority.pem")]
            let own: [String] = [
                "--cert", Certificates.path("operator.pem"), "--key", Certificates.path("operator.key"),
            ]
            let done = await tool.run(secure + own + ["info"])
            #expect(done.status == 0, "\(done.errors)")
            #expect(done.output.contains("Certificates           : admin until 2119-12-31"), "\(done.output)")
            let none = await tool.run(secure + ["info"])
            #expect(
                none.status == 2 && none.errors.contains("pass a trusted one with --cert FILE and --key FILE"),
                "\(none.errors)")
            let mixed = await tool.run(
                secure + [
                    "--cert", Certificates.path("operator.pem"), "--key", Certificates.path("client.key"), "info",
                ])
            #expect(mixed.status == 1 && mixed.errors.contains("is not that of the certificate"), "\(mixed.errors)")
        }
    }

    /// `martlet nodetool` in this process.
    private struct Tool {
        let host: Host
        let port: String

        func run(_ arguments: [String]) async -> (status: Int32, output: String, errors: String) {
            let (output, errors) = (Written(), Written())
            let program = NodetoolProgram(
                host: host, write: { text in output.text.withLock { $0 += text } },
                writeError: { text in errors.text.withLock { $0 += text } })
            let status: Int32 = await program.run(["-p", port] + arguments)
            return (status, output.text.withLock { $0 }, errors.text.withLock { $0 })
        }
    }

    private final class Written: Sendable {
        let text = Mutex("")
    }
}
