import CQL
import Driver
import Environment
package import Shell
import Synchronization

/// A script statement that the server executes while the following ones are read.
struct StatementInFlight {
    let text: String
    /// The source and line, for error messages.
    let location: String?
    let options: QueryOptions
    let work: any BackgroundWork
    let resultBox: StatementResultBox
}

/// Passes a result out of background work.
final class StatementResultBox: Sendable {
    let result = Mutex<Result<QueryResult, any Error>?>(nil)
}

/// Pipelining for scripts: independent statements are sent without waiting for earlier responses.
///
/// Results and errors are always shown in script order.
extension ShellSession {
    private static var inFlightLimit: Int { 128 }
    /// The maximum total size of the statements in flight.
    private static var inFlightByteLimit: Int { 4 << 20 }

    /// Submits a script entry, which may not complete before `finishStatements`. Returns false if the script must end.
    package func submit(_ entry: ScriptReader.Entry, source: String?) async -> Bool {
        guard let client, !settings.isTracing, !settings.showsElapsed, !settings.stopsOnError,
            await mayOverlap(entry.text, client)
        else {
            await finishStatements()
            let before: Int = stoppingErrorCount
            let outcome: Outcome = await run(entry, source: source)
            guard stoppingErrorCount > before, !Task.isCancelled else { return outcome != .exit }
            reportError("Stopped at the first error: nothing after this statement was executed.")
            return false
        }
        let byteCount: Int = entry.text.utf8.count
        while let first = inFlight.first,
            inFlight.count >= ShellSession.inFlightLimit
                || inFlightByteCount + byteCount > ShellSession.inFlightByteLimit
        {
            await finish(first)
        }
        let (text, options, resultBox): (String, QueryOptions, StatementResultBox) = (
            entry.text, queryOptions, StatementResultBox()
        )
        let work: any BackgroundWork = host.background.run("statement", on: host.loops[0]) {
            let result: Result<QueryResult, any Error>
            do {
                result = .success(try await client.query(text, options: options))
            } catch {
                result = .failure(error)
            }
            resultBox.result.withLock { $0 = result }
        }
        inFlightByteCount += byteCount
        inFlight.append(
            StatementInFlight(
                text: text, location: source.map { "\($0):\(entry.line):" }, options: options, work: work,
                resultBox: resultBox))
        return true
    }

    private func mayOverlap(_ text: String, _ client: CQLSession) async -> Bool {
        guard let tables = StatementOrder.tables(ifOrderIndependent: text) else { return false }
        // If the schema cannot be read, statements run one at a time, which is always safe.
        if serialTables == nil { serialTables = (try? await SerialTables.read(client)) ?? .unknown }
        return tables.allSatisfy { serialTables?.mayContain($0.name, in: $0.keyspace) == false }
    }

    /// Waits for all statements that were submitted.
    package func finishStatements() async {
        while let first = inFlight.first { await finish(first) }
    }

    /// Waits for the oldest statement and shows its outcome.
    private func finish(_ first: StatementInFlight) async {
        await first.work.wait()
        inFlight.removeFirst()
        inFlightByteCount -= first.text.utf8.count
        errorLocation = first.location
        switch first.resultBox.result.withLock({ $0 }) {
        case .success(let result): showWarnings(result.warnings)
        case .failure(CQLError.overloaded) where StatementOrder.mayBeResent(first.text): await runAlone(first)
        case .failure(let error): await reportError(error, of: first.text)
        case nil: reportError(ErrorText.text(CancellationError()))
        }
    }

    /// Retries, without pipelining, a statement that the server rejected as overloaded.
    private func runAlone(_ statement: StatementInFlight) async {
        for other in inFlight { await other.work.wait() }
        do {
            showWarnings(try await client?.query(statement.text, options: statement.options).warnings ?? [])
        } catch {
            await reportError(error, of: statement.text)
        }
    }
}
