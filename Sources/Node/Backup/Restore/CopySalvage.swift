import DataModel
import Primitives
import Storage

/// Loads whatever can be read of one backed-up node's damaged SSTables. Runs on loop 0.
struct CopySalvage {
    let task: NodeTask
    let table: UUID
    let copy: BackupPart.Table

    /// The tokens of a corrupt SSTable are divided into this many parts, and those that fail again, up to `depth` times.
    private static let partCount: Int = 8
    private static let depth: Int = 4

    /// Returns the tokens for which an SSTable could not be read.
    func load(_ tokens: TokenRanges) async throws -> TokenRanges {
        var lost: [ClosedRange<Token>] = []
        for file in copy.files where tokens.intersects(file.tokens) {
            var failed: [TokenRanges] = try await load([tokens.clamped(to: file.tokens)], of: file)
            for _ in 0..<CopySalvage.depth {
                let parts: [TokenRanges] = failed.flatMap { $0.split(into: CopySalvage.partCount) }
                failed = try await load(parts, of: file)
                // The damage is not in a few blocks, or the parts are smaller than a block.
                if failed.count == parts.count || failed.count > 4 * CopySalvage.partCount { break }
            }
            lost += failed.flatMap(\.runs)
        }
        return TokenRanges(lost)
    }

    /// Returns the parts that are corrupt.
    private func load(_ parts: [TokenRanges], of file: BackupPart.File) async throws -> [TokenRanges] {
        var failed: [TokenRanges] = []
        for part in parts {
            do {
                try await ReplicaDownload(task: task, table: table, copy: copy, neededTokens: part).load([
                    file
                ])
            } catch is ReplicaDownload.CorruptObject { failed.append(part) }
        }
        return failed
    }
}
