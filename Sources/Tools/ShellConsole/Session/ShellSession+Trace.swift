import Environment
import Primitives
import Shell

/// Tracing sessions: waits until they are complete and displays them as a table.
extension ShellSession {
    /// Displays a tracing session. Returns false if the user wants no further ones.
    ///
    /// - Parameter isPartial: whether an incomplete session is displayed without waiting.
    func showTrace(_ identifier: UUID, isPartial: Bool) async -> Bool {
        guard let client else { return false }
        let reader: TraceReader = TraceReader(
            client: client, time: host.time, waitLimit: options.traceWaitLimit, formatter: formatter)
        do {
            guard let trace = try await reader.awaitTrace(identifier, isPartial: isPartial) else {
                reportError("Session \(identifier) wasn't found.")
                return true
            }
            if trace.microseconds == nil, !isPartial {
                let message: String =
                    "Statement trace did not complete within \(options.traceWaitLimit.components.seconds) seconds; "
                    + "trace data may be incomplete."
                showSupplement((isColored ? TextColor.red.around(message) : message) + "\n")
            }
            let table: ResultTable = try await reader.table(identifier, trace)
            let title: String =
                formatter.isColored ? TextColor.magenta.around("Tracing session: ") : "Tracing session: "
            let width: Int = settings.isExpandedWhenWide && options.resultFormat == .table ? screenWidth ?? .max : .max
            let drawn: String =
                table.width > width
                ? reader.drawn(table, trace, fitting: width)
                : "\n" + table.drawn(hasHeader: true, hasLastBlank: isInteractive) + "\n"
            return show(table: "\n\(title)\(identifier)\n" + drawn, isFitted: settings.isExpandedWhenWide)
        } catch {
            reportError("Unable to fetch query trace: \(ErrorText.text(error))")
            return !Task.isCancelled
        }
    }
}
