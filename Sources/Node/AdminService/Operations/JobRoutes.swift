import AdminProtocol
import DataModel
import Environment
import Primitives
import Query

/// Lists and stops the jobs of the whole cluster.
struct JobRoutes: Sendable {
    let reports: ClusterReports
    let operations: Operations

    var routes: [AdminRoute] {
        [
            .get("/jobs") { (request) throws(AdminFailure) in
                let (jobs, missing): ([JSONValue], [JSONValue]) = try await jobs(withEnded: request.flag("all"))
                return .record(["jobs": .array(jobs), "missing": .array(missing)])
            },
            .change("/jobs/stop") { (request) throws(AdminFailure) in
                guard let id = request.parameter("id") else { throw .invalid("The parameter id is required.") }
                let parts: ClusterReports.Parts = try await reports.collect(
                    .record(["name": .string("stop"), "id": .string(id)]))
                guard let answer = parts.answers.first(where: { $0.json != .null })?.json else {
                    let silent: [String] = parts.missing.map { $0["node"].plainText }
                    throw .invalid(
                        "No node has a running job \(id)."
                            + (silent.isEmpty ? "" : " These have not answered: \(silent.joined(separator: ", ")).")
                    )
                }
                if !answer.isTrue { throw .invalid(answer.plainText) }
            },
        ]
    }

    private func jobs(withEnded: Bool) async throws(AdminFailure) -> (jobs: [JSONValue], missing: [JSONValue]) {
        let parts: ClusterReports.Parts = try await reports.collect(
            .record(["name": .string("jobs"), "all": .boolean(withEnded)]))
        let jobs: [JSONValue] = parts.answers.flatMap { address, json in
            json.elements.compactMap { job in
                guard case .object(let members) = job else { return nil }
                return .object([JSONValue.Member(name: "node", value: .string(address))] + members)
            }
        }
        return (jobs, parts.missing)
    }

    /// This node's part of the list.
    func ownJobs(_ request: JSONValue) async -> JSONValue {
        var found: [JSONValue] = []
        for job in operations.host.jobs.all where request["all"].isTrue || !job.hasEnded {
            await job.refresh()
            let status: Job.Status = job.status
            found.append(
                .record([
                    "id": .string(job.id.description), "kind": .string(job.kind),
                    "subject": .string(operations.annotated(job.subject)), "state": .string(status.state.rawValue),
                    "done": .integer(status.done), "total": .integer(status.total), "unit": .string(status.unit),
                    "started_ms": .big(job.startedAtMicroseconds / 1_000),
                    "duration_ms": .integer(Int(job.duration / .milliseconds(1))),
                    "waits_for": .optional(status.waitReason.map(operations.annotated)),
                    "last_error": .optional(status.lastError.map(operations.annotated)),
                ]))
        }
        return .array(found)
    }

    /// Returns null if this node has no such job, true if it is stopping, and otherwise why it is not.
    func stopOwnJob(_ request: JSONValue) async -> JSONValue {
        guard let job = operations.host.jobs.find(request["id"].plainText), !job.hasEnded else { return .null }
        guard job.isRequested || job.status.isStoppable else {
            return .string(
                "The node would start this job (\(job.kind)) again. docs/operating/jobs.md names the command that ends its cause."
            )
        }
        do { try await job.stop() } catch let failure as AdminFailure { return .string(failure.reason) } catch {
            return .string(StorageFailure.message(error))
        }
        return .boolean(true)
    }

    /// The rows of `system_views.jobs`. A node that has not answered has one row, in the state `unknown`.
    func rows() async throws(AdminFailure) -> [NodeStateTables.Row] {
        let (jobs, missing): ([JSONValue], [JSONValue]) = try await jobs(withEnded: true)
        let silent: [NodeStateTables.Row] = missing.map {
            [
                "node": .text($0["node"].plainText), "id": .text(""), "state": .text("unknown"),
                "last_error": .text($0["reason"].plainText),
            ]
        }
        return silent
            + jobs.map { job in
                var row: NodeStateTables.Row = ["started_at": .timestamp(Int64(job["started_ms"].integerValue))]
                for name in ["done", "total", "duration_ms"] { row[name] = .bigint(job[name].integerValue) }
                for name in ["node", "id", "kind", "subject", "state", "unit", "waits_for", "last_error"]
                where job[name] != .null { row[name] = .text(job[name].plainText) }
                return row
            }
    }
}
