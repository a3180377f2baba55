/// The forms of a statement's filters that are built once from the bound values, by the index of the filter.
struct PreparedFilters: Sendable {
    private let comparisons: [ComparisonFilter?]
    /// Empty if all filters are comparisons.
    private let membership: [MembershipFilter?]
    /// Empty if no filter analyzes text.
    private let analyzed: [AnalyzedFilter?]

    init(_ filters: [Filter], _ bindings: Bindings) {
        self.comparisons = filters.map { ComparisonFilter($0, bindings) }
        let hasOthers: Bool = comparisons.contains { $0 == nil }
        self.membership = hasOthers ? MembershipFilter.all(of: filters, bindings) : []
        self.analyzed = hasOthers ? AnalyzedFilter.all(of: filters, bindings) : []
    }

    @inline(__always)
    func comparison(at index: Int) -> ComparisonFilter? { index < comparisons.count ? comparisons[index] : nil }

    @inline(__always)
    func analyzed(at index: Int) -> AnalyzedFilter? { index < analyzed.count ? analyzed[index] : nil }

    @inline(__always)
    func membership(at index: Int) -> MembershipFilter? { index < membership.count ? membership[index] : nil }
}
