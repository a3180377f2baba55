import Environment
import Storage

/// Applies the statement of a `Pushdown` to one page, in steps that are short enough for the event loop.
package protocol PageReduction: AnyObject {
    /// Returns the page to send, or nil if another step is needed.
    func step() -> ReadPage?
}

extension ReplicaShard {
    /// Returns nil if this node cannot evaluate the request's statement exactly as its coordinator does.
    package typealias ReductionFactory = (ReadPage, PageRequest) -> (any PageReduction)?

    /// Returns a page without the rows that the request's statement rejects or aggregates. Called on the loop.
    func reduced(_ page: ReadPage, for request: PageRequest, _ admission: ReplicaAdmission) async throws(StorageError)
        -> ReadPage
    {
        guard request.isWorthReducing(page) else { return page }
        try await admission.use(page.fragments.count)
        guard let reduction = makeReduction?(page, request) else { return page }
        while true {
            let start: UInt64 = admission.permit.beginSlice()
            let result: ReadPage? = reduction.step()
            await admission.permit.pace(since: start, needsDisk: false)
            if let result { return result }
            try admission.checkDeadline()
            await admission.permit.yield()
        }
    }
}
