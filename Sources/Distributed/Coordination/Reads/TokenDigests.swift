import DataModel

/// The digests of a page whose partitions are compared with different replicas.
struct TokenDigests {
    /// The tokens whose rows another node sends.
    let withheld: Set<Token>
    /// Has no entry for a token without data.
    var digests: [Token: PageDigest] = [:]
    var lastToken: Token?

    /// Notes the next partition, and returns whether its rows are withheld.
    mutating func begin(_ token: Token) -> Bool {
        lastToken = token
        return withheld.contains(token)
    }
}
