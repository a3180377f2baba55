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

    /// The headers of requests that create an object. Only SSTables get the storage class, because
    /// the other objects are small or short-lived.
    func creationHeaders(isLarge: Bool) -> [String: String] {
        var headers: [String: String] = [:]
        headers["x-amz-storage-class"] = isLarge ? settings["storage_class"] : nil
        headers["x-amz-server-side-encryption-aws-kms-key-id"] = settings["sse_kms_key_id"]
        headers["x-amz-server-side-encryption"] = settings["sse_kms_key_id"].map { _ in "aws:kms" }
        return headers
    }

    func validate() throws(ObjectStoreError) {
        guard creationHeaders(isLarge: true).values.allSatisfy({ $0.isAlphanumeric(or: ":/_-") }) else {
            throw .refused(
                "backup_s3_storage_class and backup_s3_sse_kms_key_id may have only letters, digits and :/_-.")
        }
        if let name = settings["storage_class"], ["GLACIER", "DEEP_ARCHIVE"].contains(name) {
            throw .refused("A restore cannot read the storage class \(name). Use GLACIER_IR or STANDARD_IA.")
        }
    }

    func credentialSource(region: String) throws(ObjectStoreError) -> CredentialSource {
        if settings["only_instance_profile"] != nil {
            return try instanceSource(metadataURL: variables["AWS_EC2_METADATA_SERVICE_ENDPOINT"])
        }
        if let found = try S3Credentials(in: "the backup_s3_* settings", { settings[$0] }) { return .fixed(found) }
        if settings["profile"] == nil, settings["credentials_file"] == nil,
            let found = try S3Credentials(
                in: "the AWS_* environment variables", { variables["AWS_" + $0.uppercased()] })
        {
            return .fixed(found)
        }
        let sections: [[String: String]] = try profile()
        func entry(_ key: String) -> String? { sections.compactMap { $0[key] }.first }
        let service: String =
            variables["AWS_ENDPOINT_URL_STS"] ?? variables["AWS_ENDPOINT_URL"] ?? entry("sts.endpoint_url") ?? entry(
                "endpoint_url")
            ?? "https://sts.\(region).amazonaws.com\(region.hasPrefix("cn-") ? ".cn" : "")"
        // Such a profile's own keys belong to a different identity than the role that it asks for.
        if let role = entry("role_arn") {
            guard let file = entry("web_identity_token_file").flatMap(expanded) else {
                throw .refused(
                    "The AWS profile \(profileName) has role_arn without web_identity_token_file. Assume the role with credential_process."
                )
            }
            return .webIdentity(
                tokenFile: file, role: role, session: entry("role_session_name") ?? "martlet", url: service)
        }
        for section in sections {
            if let found = try S3Credentials(in: "the AWS profile \(profileName)", { section["aws_" + $0] }) {
                return .fixed(found)
            }
        }
        if let command = entry("credential_process") { return .process(command: command) }
        if let file = variables["AWS_WEB_IDENTITY_TOKEN_FILE"] {
            guard let role = variables["AWS_ROLE_ARN"] else {
                throw .refused("AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN.")
            }
            return .webIdentity(
                tokenFile: file, role: role, session: variables["AWS_ROLE_SESSION_NAME"] ?? "martlet", url: service)
        }
        return try platformSource(
            metadataURL: variables["AWS_EC2_METADATA_SERVICE_ENDPOINT"] ?? entry("ec2_metadata_service_endpoint"))
    }

    private func platformSource(metadataURL: String?) throws(ObjectStoreError) -> CredentialSource {
        let agents: [String] = ["169.254.170.2", "169.254.170.23", "fd00:ec2::23"]
        if let url = variables["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"].map({ "http://" + agents[0] + $0 })
            ?? variables["AWS_CONTAINER_CREDENTIALS_FULL_URI"]
        {
            guard
                url.hasPrefix("https://") || CredentialSource.isLoopback(url)
                    || agents.contains(CredentialSource.host(of: url) ?? "")
            else {
                throw .refused(
                    "AWS_CONTAINER_CREDENTIALS_FULL_URI must use HTTPS, a loopback address, or the address of the ECS or EKS agent."
                )
            }
            return .container(
                url: url, tokenFile: variables["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"],
                token: variables["AWS_CONTAINER_AUTHORIZATION_TOKEN"])
        }
        return try instanceSource(metadataURL: metadataURL)
    }

    private func instanceSource(metadataURL: String?) throws(ObjectStoreError) -> CredentialSource {
        if settings["instance_profile"]?.lowercased() == "true",
            variables["AWS_EC2_METADATA_DISABLED"]?.lowercased() != "true"
        {
            let url: String = metadataURL ?? "http://169.254.169.254"
            return .instanceProfile(url: url.hasSuffix("/") ? String(url.dropLast()) : url)
        }
        throw .refused(
            "The node has no S3 credentials. Set backup_s3_access_key_id and backup_s3_secret_access_key, or "
                + "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or add a key to the profile \(profileName) in "
                + "\(credentialsPath ?? "backup_s3_credentials_file"). For the role of an EC2 instance, set backup_s3_instance_profile."
        )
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
