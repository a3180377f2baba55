extension Settings {
    /// S3 access for backups. The `ObjectService` receives these settings without their prefix.
    static let s3: [Setting] = [
        Setting(
            name: "backup_s3_endpoint", kind: .text, standard: "",
            meaning: "The URL of an S3-compatible server; empty for AWS_ENDPOINT_URL, the profile, or Amazon S3."),
        Setting(
            name: "backup_s3_region", kind: .text, standard: "",
            meaning: "The region of the buckets; empty for AWS_REGION, the profile, or us-east-1."),
        Setting(
            name: "backup_s3_access_key_id", kind: .text, standard: "",
            meaning: "The S3 access key ID; empty for AWS_ACCESS_KEY_ID or the profile."),
        Setting(
            name: "backup_s3_secret_access_key", kind: .text, standard: "",
            meaning: "The secret key of backup_s3_access_key_id."),
        Setting(
            name: "backup_s3_session_token", kind: .text, standard: "",
            meaning: "The session token of backup_s3_access_key_id, if the key is temporary."),
        Setting(
            name: "backup_s3_credentials_file", kind: .text, standard: "",
            meaning: "An AWS credentials file; empty for AWS_SHARED_CREDENTIALS_FILE or ~/.aws/credentials."),
        Setting(
            name: "backup_s3_profile", kind: .text, standard: "",
            meaning: "The profile in the AWS credentials and config files; empty for AWS_PROFILE or default."),
        Setting(
            name: "backup_s3_addressing_style", kind: .oneOf(["auto", "path", "virtual"]), standard: "auto",
            meaning: "Whether the bucket is in the path or the host name (virtual); auto is path with an endpoint."),
        Setting(
            name: "backup_s3_ca_file", kind: .text, standard: "",
            meaning: "The PEM file with the S3 server's CA; empty for AWS_CA_BUNDLE, the profile, or the system's."),
        Setting(
            name: "backup_s3_checksum", kind: .oneOf(["crc32c", "md5"]), standard: "crc32c",
            meaning: "The checksum with which the S3 server verifies uploads: crc32c, or md5 for older servers."),
    ]
}
