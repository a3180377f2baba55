import Coordination
import Environment

/// A page and the limits with which it was read.
struct SizedPage: Sendable {
    let merged: MergedPage
    let sizing: PageSizing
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
