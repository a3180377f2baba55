package import DataModel
import Environment
import Storage
import Synchronization

/// Starts writes on the shards that own their tokens, without a task for each shard, and collects their outcomes.
package final class WriteFanOut: WriteObserver, Sendable {
    /// Starts a write on its shard's loop, with its index as the tag. It either throws or notifies the observer.
    package typealias Start = @Sendable (_ index: Int, _ shard: Int, any WriteObserver) throws -> Void
    /// Receives the errors in the order of their writes, on any loop.
    package typealias Completion = @Sendable ([any Error]) -> Void

    private let state: Mutex<(failures: [(index: UInt64, error: any Error)], pendingCount: Int)>
    private let start: Start
    private let completion: Completion

    private static var writesPerTurn: Int { 32 }

    private init(count: Int, _ start: @escaping Start, _ completion: @escaping Completion) {
        self.state = Mutex(([], count))
        (self.start, self.completion) = (start, completion)
    }

    package static func run(
        count: Int, on node: NodeReplica, token: (_ index: Int) -> Token, start: @escaping Start,
        completion: @escaping Completion
    ) {
        if count == 0 { return completion([]) }
        let fanOut: WriteFanOut = WriteFanOut(count: count, start, completion)
        if count <= writesPerTurn, case let shard = node.slices.shard(of: token(0)),
            node.shards[shard].store.loop.isCurrent,
            (1..<count).allSatisfy({ node.slices.shard(of: token($0)) == shard })
        {
            for index in 0..<count { fanOut.start(index, on: shard) }
            return
        }
        var rest: ArraySlice<(shard: Int, index: Int)> =
            (0..<count).map { (node.slices.shard(of: token($0)), $0) }.sorted { $0 < $1 }[...]
        while let shard = rest.first?.shard {
            let writes: ArraySlice<(shard: Int, index: Int)> = rest.prefix { $0.shard == shard }
            rest = rest.dropFirst(writes.count)
            let loop: any Loop = node.shards[shard].store.loop
            if loop.isCurrent { fanOut.run(writes, on: loop) } else { loop.execute { fanOut.run(writes, on: loop) } }
        }
    }

    private func start(_ index: Int, on shard: Int) {
        do { try start(index, shard, self) } catch { coordinatedWriteEnded(UInt64(index), error) }
    }

    private func run(_ writes: ArraySlice<(shard: Int, index: Int)>, on loop: any Loop) {
        for (shard, index) in writes.prefix(WriteFanOut.writesPerTurn) { start(index, on: shard) }
        guard writes.count > WriteFanOut.writesPerTurn else { return }
        loop.execute { self.run(writes.dropFirst(WriteFanOut.writesPerTurn), on: loop) }
    }

    package func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {
        let failures: [(index: UInt64, error: any Error)]? = state.withLock { state in
            if let failure { state.failures.append((tag, failure)) }
            state.pendingCount -= 1
            return state.pendingCount == 0 ? state.failures : nil
        }
        guard let failures else { return }
        completion(failures.isEmpty ? [] : failures.sorted { $0.index < $1.index }.map(\.error))
    }
}
