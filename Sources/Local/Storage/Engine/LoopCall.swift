import Environment

/// Work on a shard's event loop that throws `StorageError`.
typealias LoopCall<Value> = LoopWork<Value, StorageError>

extension LoopWork where Failure == StorageError {
    convenience init(
        _ name: StaticString, on loop: any Loop, of host: Host,
        _ body: @escaping @Sendable () async throws(StorageError) -> Value
    ) {
        self.init(name, on: loop, of: host, ifUnfinished: .closed, body)
    }
}
