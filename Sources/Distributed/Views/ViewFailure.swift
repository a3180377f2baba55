/// Why a view cannot be built or checked at present.
struct ViewFailure: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) {
        self.description = description
    }

    static let ringChange: ViewFailure = ViewFailure("the replicas of the keyspace are changing")
    static let lostRange: ViewFailure = ViewFailure("all replicas of a token range are lost")
    static let dropped: ViewFailure = ViewFailure("the table has been dropped")
    static let stopping: ViewFailure = ViewFailure("the node is stopping")

    static let mixedReleases: ViewFailure = ViewFailure("the check needs release 1.21 or later on all replicas")
}
