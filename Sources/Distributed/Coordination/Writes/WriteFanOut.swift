package import DataModel
import Environment
import Storage
import Synchronization

/// Starts writes on the shards that own their tokens, without a task for each shard, and collects their outcomes.
package final class WriteFanOut: WriteObserver, Sendable {
    /// Starts a write on its shard's loop, with its index as the tag. It either throws or notifies the observer.
    package typealias Start = @Sendable (_ index: Int, _ shard: Int, any WriteObserver) throws -> Void
    /// Receives each write's failure or nil, on any loop.
    package typealias Completion = @Sendable ([(any Error)?]) -> Void

    private let state: Mutex<(failures: [(any Error)?], pendingCount: Int)>
    private let start: Start
    private let completion: Completion

    private static var writesPerTurn: Int { 32 }

    private init(count: Int, _ start: @escaping Start, _ completion: @escaping Completion) {
        self.state = Mutex((Array(repeating: nil, count: count), count))
        (self.start, self.completion) = (start, completion)
    }

    package static func run(
        _ tokens: [Token], on node: NodeReplica, start: @escaping Start, completion: @escaping Completion
    ) {
        if tokens.isEmpty { return completion([]) }
        let fanOut: WriteFanOut = WriteFanOut(count: tokens.count, start, completion)
        var rest: ArraySlice<(shard: Int, index: Int)> =
            tokens.indices.map { (node.slices.shard(of: tokens[$0]), $0) }.sorted { $0 < $1 }[...]
        while let shard = rest.first?.shard {
            let writes: ArraySlice<(shard: Int, index: Int)> = rest.prefix { $0.shard == shard }
            rest = rest.dropFirst(writes.count)
            let loop: any Loop = node.shards[shard].store.loop
            if loop.isCurrent { fanOut.run(writes, on: loop) } else { loop.execute { fanOut.run(writes, on: loop) } }
        }
    }

    private func run(_ writes: ArraySlice<(shard: Int, index: Int)>, on loop: any Loop) {
        for (shard, index) in writes.prefix(WriteFanOut.writesPerTurn) {
            do { try start(index, shard, self) } catch { coordinatedWriteEnded(UInt64(index), error) }
        }
        guard writes.count > WriteFanOut.writesPerTurn else { return }
        loop.execute { self.run(writes.dropFirst(WriteFanOut.writesPerTurn), on: loop) }
    }

    package func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {
        let failures: [(any Error)?]? = state.withLock { state in
            state.failures[Int(tag)] = failure
            state.pendingCount -= 1
            return state.pendingCount == 0 ? state.failures : nil
        }
        if let failures { completion(failures) }
    }
}
