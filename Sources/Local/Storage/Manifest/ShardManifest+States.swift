import DataModel
import Primitives

/// The encodings of range states (docs/formats/manifest.md).
extension ShardManifest {
    /// No SSTable ever has such a generation.
    private static let firstPlaceholderGeneration: UInt64 = 1 << 62
    /// Release 1.20 gave this summary to a corrupt SSTable whose rows it had fetched from an incomplete replica.
    private static let interruptedHealing: DeletionSummary = DeletionSummary(
        maxTimestamp: .max, firstDeletionSeconds: .min + 1)

    func writeStates(to writer: inout ByteWriter) {
        writer.write(appliedEpoch)
        for table in tables {
            table.states.write(to: &writer) { state in
                switch state {
                case .complete: (0x00, 0)
                case .receiving: (0x10, 0)
                case .received(let sources): (0x11, sources)
                case .incomplete(let reason, let since): (0x20 | reason.rawValue, UInt64(bitPattern: since))
                case .retained(let proof): (0x30 | proof.rawValue, 0)
                // A node deletes nothing after a start until the metadata has confirmed it.
                case .notOwned: (0x30 | ReplicaState.Proof.handover.rawValue, 0)
                }
            }
        }
        let stripes: [TokenStripe] = tables.flatMap(\.files).map(\.stripe)
        if stripes.allSatisfy({ $0 == .all }) { return }
        for stripe in stripes { stripe.write(to: &writer) }
    }

    mutating func readStates(from reader: inout ByteReader) throws(DecodingError) {
        appliedEpoch = try reader.readUInt64()
        for id in tables.map(\.id) {
            let states: RangeMap<ReplicaState> = try RangeMap(from: &reader) { tag, number -> ReplicaState? in
                switch (tag >> 4, tag & 15) {
                case (0, 0): .complete
                case (1, 0): .receiving
                case (1, 1): .received(sources: number)
                case (2, let code):
                    ReplicaState.Reason(rawValue: code).map { .incomplete($0, sinceSeconds: Int64(bitPattern: number)) }
                case (3, let code): ReplicaState.Proof(rawValue: code).map { .retained($0) }
                default: nil
                }
            }
            change(id) { $0.states = states }
        }
        if reader.isAtEnd { return }
        for table in tables {
            var files: [File] = table.files
            for index in files.indices { files[index].stripe = try TokenStripe(from: &reader) }
            change(table.id) { $0.files = files }
        }
    }

    /// The manifest as it is stored before format 15, with an entry of zero bytes for each incomplete range.
    var withPlaceholders: ShardManifest {
        var result: ShardManifest = self
        var generation: UInt64 = ShardManifest.firstPlaceholderGeneration
        for table in tables {
            for run in table.states.runs {
                guard case .incomplete(let reason, let since) = run.value else { continue }
                var placeholder: File = File(generation: generation, byteCount: 0, tokens: run.tokens)
                if reason != .lost { placeholder.firstWriteSeconds = since }
                if reason == .outdated { placeholder.deletions = ShardManifest.interruptedHealing }
                result.change(table.id) { $0.files.append(placeholder) }
                generation += 1
            }
        }
        return result
    }

    /// Converts the records of incomplete ranges from before format 15.
    mutating func convertPlaceholders() {
        for id in tables.map(\.id) {
            change(id) { table in
                for (index, file) in table.files.enumerated()
                where file.byteCount == 0 || file.deletions == ShardManifest.interruptedHealing {
                    let isGained: Bool = file.byteCount == 0 && file.firstWriteSeconds != .min
                    let reason: ReplicaState.Reason =
                        !isGained ? .lost : file.deletions == ShardManifest.interruptedHealing ? .outdated : .unstreamed
                    table.states.apply(
                        .missedData(reason, atSeconds: isGained ? file.firstWriteSeconds : 0),
                        to: TokenRanges([file.tokens]))
                    table.files[index].deletions = .unknown
                }
                table.files.removeAll { $0.byteCount == 0 }
            }
        }
    }
}
