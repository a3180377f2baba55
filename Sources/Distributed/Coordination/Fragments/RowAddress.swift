package import DataModel
import Storage

/// The one row that a command reads.
package struct RowAddress: Sendable {
    package let token: Token
    package let key: [UInt8]
    package let clustering: [UInt8]

    /// Returns nil if the command can select several rows.
    init?(of commands: [ReadCommand], at index: Int) {
        // `ReadCommand.isSingleRow` would copy the command, which costs half as much as the lookup.
        guard case .one(let token, let key) = commands[index].partitions, case let slices = commands[index].slices,
            slices.count == 1, slices[0].isSingleRow, commands[index].firstPartitionSlices == nil
        else { return nil }
        (self.token, self.key, self.clustering) = (token, key, slices[0].start)
    }
}
