/// Which Martlet this is.
package enum Release {
    /// What `martlet --version` says, and what nodes tell each other.
    package static let name = "1.20"
}
