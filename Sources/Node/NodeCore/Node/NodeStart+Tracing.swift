import NodeRuntime
import Primitives
import Query

extension NodeStart {
    /// Returns the function that exports traces to a collector, or nil if none is configured.
    func makeTraceExport(hostID: UUID) async throws -> (@Sendable (CompletedTrace) -> Void)? {
        let text: String = configuration[.tracingEndpoint]
        guard !text.isEmpty else { return nil }
        let exporter = try await TraceExporter(
            try TraceEndpoint(text), hostID: hostID, on: host, logs.logger("sessions"))
        return { exporter.enqueue($0) }
    }
}
