import Primitives

/// All configuration keys. `conf/martlet.yaml` documents each, and a test checks that the two agree.
package enum Settings {
    package static let all: [Setting] = node + s3 + encryption + access + audit + guardrails

    package static func named(_ name: String) -> Setting? { all.first { $0.name == name } }

    /// Whether a value must not appear in errors, virtual tables or admin responses.
    static func isSecret(_ name: String, value: String) -> Bool {
        switch name {
        case "initial_password", "encryption_key_command", "backup_s3_access_key_id", "backup_s3_secret_access_key",
            "backup_s3_session_token":
            !value.isEmpty
        case "backup_s3_endpoint": value.contains("@") || value.contains("?")
        default: false
        }
    }

    /// The settings that accept comma-separated lists.
    static let listSettings: Set<String> = auditListSettings.union(guardrailListSettings).union([
        "authenticator", "seeds", "hinted_handoff_disabled_datacenters", "log_level_overrides", "backup_destinations",
    ])

    /// Returns a "Did you mean" suffix for an unknown name, or an empty string if no setting is similar.
    package static func suggestion(on name: String) -> String {
        guard let nearest = EditDistance.nearest(to: name, among: all.map(\.name)),
            EditDistance.between(name, nearest) <= max(2, name.utf8.count / 3)
        else { return "" }
        return " Did you mean \(nearest)?"
    }
}
