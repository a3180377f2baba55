package import DataModel
import Storage

/// The one row that a command reads.
package struct RowAddress: Sendable {
    package let token: Token
    package let key: [UInt8]
    package let clustering: [UInt8]

    /// Returns nil if the command can select several rows.
    @inline(__always)
    init?(of command: borrowing ReadCommand) {
        // `ReadCommand.isSingleRow` would copy the command, which costs half as much as the lookup.
        guard case let partitions = command.partitions, case .one(let token, let key) = partitions,
            case let slices = command.slices, slices.count == 1, slices[0].isSingleRow,
            command.firstPartitionSlices == nil
        else { return nil }
        (self.token, self.key, self.clustering) = (token, key, slices[0].start)
    }

    init?(of commands: [ReadCommand], at index: Int) { self.init(of: commands[index]) }
}
