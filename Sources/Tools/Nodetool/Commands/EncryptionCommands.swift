import AdminProtocol
import DataModel

enum EncryptionCommands {
    static let all: [NodetoolCommand] = [
        NodetoolCommand(
            "encryptionstatus", "Show which keys the node's files, or a backup destination, are encrypted with",
            operands: "[DESTINATION]", 0...1
        ) { (call) throws(AdminClientError) in
            let status: JSONValue = try await call.operate(
                "/encryption/status", .given(["destination": call.operands.first]))["result"]
            let key: String = status["key"] == .null ? "none" : status["key"].plainText
            return NodetoolOutput(
                status,
                "Encrypts: \(status["encrypts"].plainText)\nCurrent key: \(key)\n\n"
                    + BackupText.table(status["groups"].elements))
        }
    ]
}
