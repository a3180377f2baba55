extension DecodingError: CustomStringConvertible {
    /// A clause for use in a longer message.
    public var description: String {
        switch self {
        case .truncated(let offset, let missing): "it ends at byte \(offset), \(missing) bytes too early"
        case .checksumMismatch(let offset, _, _): "the checksum at byte \(offset) is not that of its contents"
        case .invalid(0, let what): "\(what)"
        case .invalid(let offset, let what): "at byte \(offset): \(what)"
        case .newer(let what, let version, let known):
            "\(what) have the version \(version), and this release knows them up to \(known)"
        }
    }
}
