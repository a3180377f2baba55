import Query

extension NodeStart {
    /// Exports traces to a collector, if one is configured.
    func exportTraces(of context: NodeContext) async throws {
        let text: String = configuration.text("tracing_endpoint")
        guard !text.isEmpty else { return }
        let exporter = try await TraceExporter(
            try TraceEndpoint(text), hostID: context.hostID, on: host, logs.logger("sessions"))
        context.exportTrace = { exporter.take($0) }
    }
}
