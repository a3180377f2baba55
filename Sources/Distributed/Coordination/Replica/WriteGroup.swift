import DataModel
import Environment
package import Primitives
package import Storage

/// Records mutations for a backup, so that a restore has all of them or none (docs/decisions/backup.md).
package protocol WriteGroupRecorder: AnyObject, Sendable {
    func isRecording(_ table: UUID, on shard: Int) -> Bool
    /// Gives all mutations the same time. Called on the shard's loop.
    func record(_ group: [(mutation: [UInt8], table: TableStore)], on shard: Int)
}

/// The recorders of one shard.
package struct WriteGroupRecorders {
    /// Those of continuous schedules.
    package var archives: [any WriteGroupRecorder] = []
    /// Those of the backups that are capturing their tables.
    package var tails: [any WriteGroupRecorder] = []

    package var all: [any WriteGroupRecorder] { archives + tails }
}

/// The mutations of a transaction or logged batch, without their change stamps.
///
///     group := (vint length · mutation)*
enum WriteGroup {
    static func encode(_ changes: [[UInt8]]) -> [UInt8] {
        var writer: ByteWriter = ByteWriter()
        for mutation in changes.lazy.map(mutation(of:)) {
            writer.writeLength(mutation.count)
            writer.write(mutation)
        }
        return writer.array()
    }

    static func decode(_ bytes: RawSpan) throws(DecodingError) -> [[UInt8]] {
        var reader: ByteReader = ByteReader(bytes)
        var mutations: [[UInt8]] = []
        while !reader.isAtEnd {
            let mutation: [UInt8] = try reader.readArray(try reader.readLength())
            try MutationReader.validate(mutation.span.bytes)
            mutations.append(mutation)
        }
        return mutations
    }

    fileprivate static func mutation(of change: [UInt8]) -> [UInt8] {
        guard let layout = try? ChangeLayout(change.span.bytes), layout.stamp != nil else { return change }
        return Array(change[layout.mutation])
    }
}

extension ReplicaShard {
    /// Records a transaction or logged batch that is certain to be applied, before any part of it is.
    func recordGroup(_ changes: [[UInt8]]) {
        #if PLANTS
        if InjectedBug.isEnabled(.backupTearsGroups) { return }
        #endif
        record(changes, in: recorders.all)
    }

    package func record(_ changes: [[UInt8]], in chosen: [any WriteGroupRecorder]) {
        if chosen.isEmpty { return }
        let group: [(mutation: [UInt8], table: TableStore)] = changes.compactMap { (change: [UInt8]) in
            guard let id = UUID(change.span.bytes), let table = store.table(id) else { return nil }
            return (WriteGroup.mutation(of: change), table)
        }
        for recorder in chosen { recorder.record(group, on: store.loop.index) }
    }
}
