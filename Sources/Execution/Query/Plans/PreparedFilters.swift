/// The forms of a statement's filters that are built once from the bound values, by the index of the filter.
struct PreparedFilters: Sendable {
    private let membership: [MembershipFilter?]
    /// Empty if no filter analyzes text.
    private let analyzed: [AnalyzedFilter?]

    init(_ filters: [Filter], _ bindings: Bindings) {
        self.membership = MembershipFilter.all(of: filters, bindings)
        self.analyzed = AnalyzedFilter.all(of: filters, bindings)
    }

    @inline(__always)
    func analyzed(at index: Int) -> AnalyzedFilter? { index < analyzed.count ? analyzed[index] : nil }

    @inline(__always)
    func membership(at index: Int) -> MembershipFilter? { index < membership.count ? membership[index] : nil }
}
