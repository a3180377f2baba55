import Coordination
import DataModel
import Environment
import Storage

/// A page and the limits with which it was read.
struct SizedPage: Sendable {
    let merged: MergedPage
    let sizing: PageSizing

    /// What a replica would send of these rows in an enlarged page.
    ///
    /// - Parameter used: what the page has added to the result. It stands in for an ordinary page of the local replica,
    ///   which arrives whole.
    func reducedByteCount(from plan: ReplicaPlan, _ level: Consistency, used: Int) -> Int {
        if merged.summary?.end != nil { return merged.storedByteCount }
        let isWhole: Bool = sizing.growth.factor == 1 && plan.localPosition >= 0 && !plan.canReadLocally(at: level)
        return isWhole ? min(merged.byteCount, used) : merged.byteCount
    }
}

/// Where the first page of a part comes from.
enum PageSource: Sendable {
    case found(SizedPage)
    case single(LoopWork<SizedPage, any Error>)
    case group(LoopWork<[PageSource], any Error>, index: Int)
    /// The part was not in the page of its group, and too many others may be missing to request each.
    case unread

    struct NotRead: Error {}

    func page() async throws -> SizedPage {
        switch self {
        case .found(let page): page
        case .single(let work): try await work.value()
        case .group(let work, let index): try await work.value()[index].page()
        case .unread: throw NotRead()
        }
    }
}
