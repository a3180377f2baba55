import Coordination
import DataModel
import Storage

/// Raises the row limit of requests while most rows that replicas count are hidden from the client. Otherwise a small
/// LIMIT would take a round trip for every few of them.
///
/// A pure value, one for all ranges of a client's page. A named partition says nothing about the next one.
struct ReadAhead {
    private var rowCount: Int = 0

    /// - Parameter returnedCount: the number of result rows that the page produced.
    mutating func record(_ page: MergedPage, returnedCount: Int) {
        let countedCount: Int = page.pages.lazy.map(\.liveRowCount).max() ?? 0
        if countedCount == 0 { return }
        let grown: Int = min(4 * countedCount, SelectRun.maximumInnerPageSize)
        rowCount = 2 * returnedCount < countedCount ? max(rowCount, grown) : 0
    }

    func rowLimit(for request: PageRequest, _ sizing: PageSizing) -> Int {
        guard case .range = request.command.partitions else {
            return sizing.isContinued ? max(request.rowLimit, rowCount) : request.rowLimit
        }
        return max(request.rowLimit, min(rowCount, sizing.rowLimit))
    }
}
