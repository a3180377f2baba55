import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// A simple read on a coordinator that is not a replica, or is far behind. It builds the response from one replica's data once enough
/// digests match. Any other outcome except a timeout falls back to the general path, which repeats the read.
///
/// Hot: allocated once per such read. Confined to its event loop.
final class FetchedRead: RowReadObserver {
    private let hotPath: HotPath
    private let statement: FastStatement
    /// The request without its body.
    private var request: FastRequest
    /// Nil for a single-row read.
    private let page: PageOptions?
    private let token: Token
    private let observer: any FastObserver
    let nowMicroseconds: Int64

    init(
        _ hotPath: HotPath, _ statement: FastStatement, _ request: FastRequest, page: PageOptions?,
        _ token: Token, _ observer: any FastObserver
    ) {
        self.hotPath = hotPath
        self.statement = statement
        self.request = request
        self.request.body = UnsafeRawBufferPointer(start: nil, count: 0)
        self.page = page
        self.token = token
        self.observer = observer
        self.nowMicroseconds = hotPath.time.wallMicroseconds
    }

    func rowReadEnded(_ read: RowRead, _ end: RowReadOutcome) {
        let end: RowReadOutcome = end == .agreed && (try? writeReply(read)) != true ? .unsettled : end
        if end != .agreed { statement.pages.recordMiss() } else { statement.pages.recordHit() }
        observer.rowReadEnded(read, end)
    }

    private func writeReply(_ read: RowRead) throws -> Bool {
        if let page {
            let fetched: ReadPage = try read.fetchedPage()
            if hotPath.deferTombstoneWarning(fetched.reportedTombstoneCount, statement, token) { return false }
            return hotPath.respond(
                fetched, statement, request, page, nowMicroseconds: nowMicroseconds, isLocal: false,
                into: &read.reply)
        }
        let (row, buffers) = (read.fetchedRow, hotPath.buffers)
        buffers.key.removeAll()
        buffers.key.write(row.key)
        buffers.clustering.removeAll()
        buffers.clustering.write(row.clustering)
        try hotPath.respond(
            row.body.map(SingleRowResult.row) ?? .none, statement, request, now: nowMicroseconds, into: &read.reply)
        return true
    }
}
