import Environment
import Simulation
import Testing

@testable import NodeCore
@testable import NodeRuntime

/// Settings about encryption, where there is none.
@Suite struct EncryptionSettingTests {
    private func refusal(_ settings: [String: String]) throws -> String {
        do {
            try SimulatedCluster(seed: 1, shardCount: 1, settings: settings).start()
            return "It starts."
        } catch { return "\(error)" }
    }

    @Test(arguments: [
        (
            "keystore",
            "use certificate and key in client_encryption_options, which name PEM files instead of a Java keystore."
        ),
        (
            "truststore_password",
            "use trusted_certificates in client_encryption_options, which names a PEM file instead of a Java truststore."
        ),
        ("cipher_suites", "TLS 1.2 and 1.3 are supported, with a fixed set of secure ciphers."),
    ])
    func keysOfCassandraThatCannotBeHereSayWhatIsThere(key: String, advice: String) {
        var configuration = NodeConfiguration()
        let name: String = "client_encryption_options.\(key)"
        #expect(throws: ConfigurationError("There is no setting \(name): \(advice)")) {
            try configuration.set(name, "x")
        }
    }

    @Test func aKeyThatNobodyHasGetsTheNearestName() {
        var configuration = NodeConfiguration()
        #expect(
            throws: ConfigurationError(
                "Unknown setting client_encryption_options.enable. Did you mean client_encryption_options.enabled?")
        ) {
            try configuration.set("client_encryption_options.enable", "true")
        }
    }

    @Test func clientsAuthenticationIsOneOfThreeWords() {
        var configuration = NodeConfiguration()
        #expect(throws: ConfigurationError.self) {
            try configuration.set("client_encryption_options.require_client_auth", "maybe")
        }
    }

    @Test func anAdminAddressThatOthersReachIsRefusedWithWhatIsMissing() throws {
        let message: String = try refusal(["admin_address": "10.0.0.1"])
        #expect(
            message.contains("also set admin_tls_certificate, admin_tls_key, admin_password_file,"), "\(message)")
    }

    @Test(arguments: ["all", "dc", "rack"])
    func nodesNeedToKnowWhomTheyTakeForNodes(_ encryption: String) throws {
        let message: String = try refusal(["server_encryption_options.internode_encryption": encryption])
        #expect(message.contains("Internode TLS requires server_encryption_options.trusted_certificates"), "\(message)")
    }

    @Test func halfOfAnIdentityIsRefused() throws {
        let message: String = try refusal(["admin_tls_certificate": "/a.pem"])
        #expect(
            message.contains("TLS requires the setting admin_tls_key as well as admin_tls_certificate"), "\(message)")
    }
}
