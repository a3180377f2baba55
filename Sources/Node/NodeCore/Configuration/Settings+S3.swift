extension Settings {
    /// S3 access for backups. The `ObjectService` receives these settings without their prefix.
    static let s3: [Setting] = [
        .backupS3Endpoint, .backupS3Region, .backupS3AccessKeyID, .backupS3SecretAccessKey, .backupS3SessionToken,
        .backupS3CredentialsFile, .backupS3Profile, .backupS3AddressingStyle, .backupS3CAFile, .backupS3Checksum,
        .backupS3InstanceProfile, .backupS3StorageClass, .backupS3KMSKeyID,
    ]
}

extension Setting {
    static let backupS3Endpoint: SettingKey<String> = .text(
        "backup_s3_endpoint", default: "",
        meaning: "The URL of an S3-compatible server; empty for AWS_ENDPOINT_URL, the profile, or Amazon S3.")
    static let backupS3Region: SettingKey<String> = .text(
        "backup_s3_region", default: "",
        meaning: "The region of the buckets; empty for AWS_REGION, the profile, or us-east-1.")
    static let backupS3AccessKeyID: SettingKey<String> = .text(
        "backup_s3_access_key_id", default: "",
        meaning: "The S3 access key ID; empty for AWS_ACCESS_KEY_ID or the profile.")
    static let backupS3SecretAccessKey: SettingKey<String> = .text(
        "backup_s3_secret_access_key", default: "", meaning: "The secret key of backup_s3_access_key_id.")
    static let backupS3SessionToken: SettingKey<String> = .text(
        "backup_s3_session_token", default: "",
        meaning: "The session token of backup_s3_access_key_id, if the key is temporary.")
    static let backupS3CredentialsFile: SettingKey<String> = .text(
        "backup_s3_credentials_file", default: "",
        meaning: "An AWS credentials file; empty for AWS_SHARED_CREDENTIALS_FILE or ~/.aws/credentials.")
    static let backupS3Profile: SettingKey<String> = .text(
        "backup_s3_profile", default: "",
        meaning: "The profile in the AWS credentials and config files; empty for AWS_PROFILE or default.")
    static let backupS3AddressingStyle: SettingKey<String> = .oneOf(
        "backup_s3_addressing_style", choices: ["auto", "path", "virtual"], default: "auto",
        meaning: "Whether the bucket is in the path or the host name (virtual); auto is path with an endpoint.")
    static let backupS3CAFile: SettingKey<String> = .text(
        "backup_s3_ca_file", default: "",
        meaning: "The PEM file with the S3 server's CA; empty for AWS_CA_BUNDLE, the profile, or the system's.")
    static let backupS3Checksum: SettingKey<String> = .oneOf(
        "backup_s3_checksum", choices: ["crc32c", "md5"], default: "crc32c",
        meaning: "The checksum with which the S3 server verifies uploads: crc32c, or md5 for older servers.")

    static let backupS3InstanceProfile: SettingKey<Bool> = .boolean(
        "backup_s3_instance_profile", default: "false",
        meaning: "Whether a node without other S3 credentials asks the EC2 metadata service for those of its role.")
    static let backupS3StorageClass: SettingKey<String> = .text(
        "backup_s3_storage_class", default: "",
        meaning: "The storage class of backed-up SSTables, such as STANDARD_IA; empty for the server's default.")
    static let backupS3KMSKeyID: SettingKey<String> = .text(
        "backup_s3_sse_kms_key_id", default: "",
        meaning: "The KMS key with which S3 encrypts new objects; empty for the bucket's default encryption.")
}
