import Environment
import Primitives

/// Fake bcrypt hashes that take virtual time but almost no CPU time, because simulations have thousands of logins.
struct SimulatedPasswordHashing: PasswordHashing {
    private static let settingByteCount = 29
    private static let hashDuration: Duration = .milliseconds(50)
    private static let alphabet: [UInt8] = Array(
        "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789".utf8)

    let time: any TimeSource

    func hash(_ password: [UInt8], as setting: String) async -> String? {
        let start: String = String(setting.prefix(SimulatedPasswordHashing.settingByteCount))
        guard start.utf8.count == SimulatedPasswordHashing.settingByteCount, start.hasPrefix("$2") else { return nil }
        do { try await time.sleep(for: SimulatedPasswordHashing.hashDuration) } catch { return nil }
        let digest: [UInt8] = SHA2.digest256(Array(start.utf8) + password)
        let end: [UInt8] = digest.prefix(31).map { SimulatedPasswordHashing.alphabet[Int($0 & 63)] }
        return start + String(decoding: end, as: UTF8.self)
    }
}
