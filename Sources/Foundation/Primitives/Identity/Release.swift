/// The Martlet release.
package enum Release {
    /// The version that `martlet --version` prints and that nodes exchange.
    package static let name = "1.22"
}
