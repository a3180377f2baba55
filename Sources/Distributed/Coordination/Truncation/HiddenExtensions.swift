package import DataModel

extension TableOptions {
    /// The extensions that the database uses internally. Users can neither see nor set them.
    package static let hiddenExtensionNames: Set<String> = historyExtensionNames.union([
        CompactStorage.extensionName, viewName, changeOptionsName, changeFeedName, TransactionalMode.extensionName,
    ])

    /// The hidden extensions that record the history of one table. Copies of the table do not inherit them.
    package static let historyExtensionNames: Set<String> = [
        incarnationName, graceFloorName, restoredName, localIndexesName,
    ]

    /// Present, and empty, in a table that RESTORE has created: its first rows were never written as mutations.
    package static let restoredName: String = "martlet_restored"

    /// The names of the indexes that were declared as local, separated by commas.
    package static let localIndexesName: String = "martlet_local_indexes"
}
