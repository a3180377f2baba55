import CQL
import Cluster
package import DataModel
package import Environment
package import Query
package import Storage

/// A request on the general path, from its arrival until its response.
///
/// Confined to the loop of its session; `Sendable` is unchecked for that reason.
package final class RunningRequest: RunningStatement, @unchecked Sendable {
    package enum Kind: Sendable {
        case statement, prepare, batch
    }

    let kind: Kind
    let number: UInt64
    package let arrivedNanoseconds: UInt64
    /// Nil while the request is queued.
    var startedNanoseconds: UInt64?
    /// The statement text; empty until the request is decoded.
    var text = ""
    package internal(set) var client: SocketAddress?
    /// The statements resolved so far: one, or those of a batch.
    var statements: [PreparedStatement] = []
    package internal(set) var login: Login?
    package internal(set) var consistency: Consistency?
    package internal(set) var cancellation: ReadCancellation?
    /// Set for a read that a session has admitted.
    package var permit: ReadPermit?
    /// Whether the hot path has already charged it to the rate limits.
    package var isCharged: Bool = false
    /// Set while the response is pending. Cancelling responds immediately, since the read may be waiting for a replica.
    package var recipient: (connection: any CancellationRecipient, stream: Int16)?

    private static let textByteCount: Int = 4_096

    init(_ number: UInt64, _ kind: Kind = .statement, arrivedNanoseconds: UInt64) {
        self.kind = kind
        self.number = number
        self.arrivedNanoseconds = arrivedNanoseconds
    }

    static func batchText(statementCount: Int) -> String { "BATCH of \(statementCount) statements" }

    package var displayText: String {
        String(decoding: StatementSecrets.redacted(text).utf8.prefix(RunningRequest.textByteCount), as: UTF8.self)
    }

    /// A job may finish before it is cancelled, so only its outcome decides the response.
    var awaitsJob: Bool { statements.first?.startsJob == true }

    /// What its statements ask of replicas. Empty for those that access no rows, such as schema changes.
    var operations: [WaitingOperation] {
        statements.reduce(into: []) { operations, statement in
            for operation in self.operations(of: statement) where !operations.contains(operation) {
                operations.append(operation)
            }
        }
    }

    private func operations(of statement: PreparedStatement) -> [WaitingOperation] {
        switch statement.plan {
        case .select: consistency == .serial || consistency == .localSerial ? [.read, .write] : [.read]
        case .modification(let plan): statement.readsRows || Self.reads(plan) ? [.read, .write] : [.write]
        case .batch(let batch):
            statement.readsRows || batch.plans.contains(where: Self.reads) ? [.read, .write] : [.write]
        case .transaction: [.read, .write]
        default: []
        }
    }

    private static func reads(_ plan: ModificationPlan) -> Bool {
        plan.needsRead || plan.isCounter
    }

    var readsChanges: Bool {
        if case .changes? = statements.first?.plan { true } else { false }
    }

    package func cancel() {
        guard let cancellation else { return }
        cancellation.cancel()
        if awaitsJob { return }
        #if PLANTS
        if InjectedBug.isEnabled(.cancelReturnsPartialResult) {
            self.cancellation = nil
            return
        }
        #endif
        if let (connection, stream) = recipient.take() { connection.answerCancelled(stream) }
    }
}

/// A client connection whose requests can be cancelled.
package protocol CancellationRecipient: AnyObject {
    /// Responds with `ReadCancellation.error`.
    func answerCancelled(_ stream: Int16)
}

/// A request in progress, as `system_views.queries` shows it.
package struct RequestInProgress: Sendable, Hashable {
    package let number: UInt64
    package let queuedMicroseconds: Int
    package let runningMicroseconds: Int
    package let text: String

    init(_ request: RunningRequest, now: UInt64) {
        let startNanoseconds: UInt64 = request.startedNanoseconds ?? now
        number = request.number
        queuedMicroseconds = Int(clamping: (startNanoseconds &- request.arrivedNanoseconds) / 1_000)
        runningMicroseconds = Int(clamping: (now &- startNanoseconds) / 1_000)
        text = request.displayText
    }
}
