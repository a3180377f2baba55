import Cluster
import DataModel

@testable import Consensus
@testable import Coordination

/// Gives a replica one message, and waits for its response.
extension PaxosReplica {
    func prepare(_ message: PaxosPrepare, until deadline: UInt64 = .max) async throws -> PrepareResponse {
        let step = PrepareStep(message, message.token, until: deadline, on: self)
        try await step.run()
        return step.response
    }

    /// Returns the ballot that caused a rejection.
    func propose(_ message: PaxosPropose) async throws -> Ballot? {
        let step = ProposeStep(message, message.token, on: self)
        try await step.run()
        return step.refusedBy
    }

    func commit(_ message: PaxosCommitMessage, plannedAt epoch: UInt64? = nil) async throws {
        try await CommitStep(message, message.token, plannedAt: epoch, on: self).run()
    }
}

extension AcceptorStep {
    fileprivate func run() async throws {
        await withUnsafeContinuation { continuation in start { _ in continuation.resume() } }
        if let failure { throw failure }
    }
}
