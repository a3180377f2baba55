import DataModel
package import Storage

extension ReadCommand {
    /// Returns one read per matched partition, in order, restricted to the matched rows.
    package func rows(at rowKeys: [IndexedRowKey], namesPartitions: Bool) -> [ReadCommand] {
        var commands: [ReadCommand] = []
        commands.reserveCapacity(rowKeys.count)
        // Each use of `self` in the loop would copy the whole command.
        let commonSlices: [ClusteringSlice]? = firstPartitionSlices == nil ? self.slices : nil
        let (columns, selectsRows): ([UInt16]?, Bool) = (self.columns, !self.slices.isEmpty)
        var first = 0
        while first < rowKeys.count {
            let firstMatch: IndexedRowKey = rowKeys[first]
            var end: Int = first + 1
            while end < rowKeys.count, rowKeys[end].key == firstMatch.key { end += 1 }
            var slices: [ClusteringSlice] =
                commonSlices ?? firstMatch.key.withUnsafeBytes { self.slices(of: firstMatch.token, $0) }
            if !namesPartitions, !firstMatch.clustering.isEmpty {
                let selected: [IndexedRowKey] = rowKeys[first..<end].filter {
                    ReadCommand.isRow($0.clustering, in: slices)
                }
                slices = selected.map { .row($0.clustering) }
            }
            first = end
            if slices.isEmpty, selectsRows { continue }
            commands.append(
                ReadCommand(
                    partitions: .one(token: firstMatch.token, key: firstMatch.key), slices: slices, columns: columns))
        }
        return commands
    }

    /// Returns whether one of the ascending slices contains a row. Uses binary search, as IN can produce thousands.
    private static func isRow(_ clustering: [UInt8], in slices: [ClusteringSlice]) -> Bool {
        var (low, high): (Int, Int) = (0, slices.count)
        while low < high {
            let middle: Int = (low + high) / 2
            if ByteOrder.precedes(clustering, slices[middle].end) { high = middle } else { low = middle + 1 }
        }
        return low < slices.count && !ByteOrder.precedes(clustering, slices[low].start)
    }
}
