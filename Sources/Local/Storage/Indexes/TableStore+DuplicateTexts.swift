extension TableStore {
    var textIndexes: [TableIndex] { indexes.filter { $0.target.analyzers != nil } }

    /// Checks each full-text index for duplicates, and invalidates the compaction plans.
    func findDuplicateTexts(among files: [LiveSSTable]) async throws(StorageError) {
        defer { compaction.invalidateRequests() }
        let described: [IndexedSSTable] = files.map(\.indexed)
        for index in textIndexes where index.duplicates.needsCheck(at: described, index) {
            do throws(StorageError) {
                index.duplicates = try await DuplicateTextDetector.find(among: described, index, shard)
            } catch { try discardFile(of: index, after: error) }
        }
    }
}
