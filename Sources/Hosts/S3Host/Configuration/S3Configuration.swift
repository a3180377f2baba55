import Environment

/// Looks options up in the node's settings, then in the AWS environment variables, then in the shared files.
///
/// The files are read again for every lookup that reaches them, which blocks.
struct S3Configuration: Sendable {
    /// Without the prefix `backup_s3_`.
    private let settings: [String: String]
    private let variables: [String: String]

    init(settings: [String: String], variables: [String: String]) {
        // Values that come from mounted secrets often end with a newline.
        self.settings = settings.mapValues(\.trimmed).filter { !$0.value.isEmpty }
        self.variables = variables.mapValues(\.trimmed).filter { !$0.value.isEmpty }
    }

    var checksum: PayloadChecksum { PayloadChecksum(rawValue: settings["checksum"] ?? "") ?? .crc32c }

    func endpoint(of bucket: String) throws(ObjectStoreError) -> S3Endpoint {
        try S3Endpoint(
            bucket: bucket, url: try value("endpoint", ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"], "endpoint_url"),
            region: try value("region", ["AWS_REGION", "AWS_DEFAULT_REGION"], "region") ?? "us-east-1",
            style: S3Endpoint.Style(rawValue: settings["addressing_style"] ?? "") ?? .auto,
            caFile: try value("ca_file", ["AWS_CA_BUNDLE"], "ca_bundle"))
    }

    func credentials() throws(ObjectStoreError) -> S3Credentials {
        if let found = try S3Credentials(in: "the backup_s3_* settings", { settings[$0] }) { return found }
        if settings["profile"] == nil, settings["credentials_file"] == nil,
            let found = try S3Credentials(
                in: "the AWS_* environment variables", { variables["AWS_" + $0.uppercased()] })
        {
            return found
        }
        let sections: [[String: String]] = try profile()
        // Such a profile's own keys belong to a different identity than the role that it asks for.
        if sections.contains(where: { $0["role_arn"] != nil }) {
            throw .refused("The AWS profile \(profileName) has role_arn, which is not supported. Use an access key.")
        }
        for section in sections {
            if let found = try S3Credentials(in: "the AWS profile \(profileName)", { section["aws_" + $0] }) {
                return found
            }
        }
        throw .refused(
            "The node has no S3 credentials. Set backup_s3_access_key_id and backup_s3_secret_access_key, or "
                + "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or add a key to the profile \(profileName) in "
                + "\(credentialsPath ?? "backup_s3_credentials_file"). IAM roles, SSO and credential_process are not "
                + "supported.")
    }

    private var profileName: String { settings["profile"] ?? variables["AWS_PROFILE"] ?? "default" }

    private var credentialsPath: String? {
        expanded(settings["credentials_file"] ?? variables["AWS_SHARED_CREDENTIALS_FILE"] ?? "~/.aws/credentials")
    }

    private func expanded(_ path: String) -> String? {
        path.hasPrefix("~/") ? variables["HOME"].map { $0 + path.dropFirst() } : path
    }

    private func value(_ setting: String, _ names: [String], _ key: String) throws(ObjectStoreError) -> String? {
        if let given = settings[setting] ?? names.compactMap({ variables[$0] }).first { return given }
        return try profile().compactMap { $0["s3." + key] ?? $0[key] }.first
    }

    /// The sections that make up the profile, in order of precedence.
    private func profile() throws(ObjectStoreError) -> [[String: String]] {
        let configPath: String? = expanded(variables["AWS_CONFIG_FILE"] ?? "~/.aws/config")
        let files: [ProfileFile] = [try ProfileFile(path: credentialsPath), try ProfileFile(path: configPath)]
        let sections: [[String: String]] = files.compactMap {
            $0.sections["profile " + profileName] ?? $0.sections[profileName]
        }
        guard !sections.isEmpty || profileName == "default" else {
            let paths: String = [credentialsPath, configPath].compactMap(\.self).joined(separator: " or ")
            throw .refused("The AWS profile \(profileName) is not in \(paths.isEmpty ? "any file" : paths).")
        }
        return sections.compactMap { $0["services"].flatMap { files[1].sections["services " + $0] } } + sections
    }
}
