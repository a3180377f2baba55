/// The forms of a statement's filters that are built once from the bound values, by the index of the filter.
struct PreparedFilters: Sendable {
    private enum Form: Sendable {
        case comparison(ComparisonFilter)
        case membership(MembershipFilter)
        case unprepared
    }

    private let forms: [Form]
    /// Empty if no filter analyzes text.
    private let analyzed: [AnalyzedFilter?]

    init(_ filters: [Filter], _ bindings: Bindings) {
        self.forms = filters.map {
            ComparisonFilter($0, bindings).map(Form.comparison) ?? MembershipFilter($0, bindings).map(Form.membership)
                ?? .unprepared
        }
        self.analyzed = AnalyzedFilter.all(of: filters, bindings)
    }

    @inline(__always)
    func analyzed(at index: Int) -> AnalyzedFilter? { index < analyzed.count ? analyzed[index] : nil }

    @inline(__always)
    func comparison(at index: Int) -> ComparisonFilter? {
        if index < forms.count, case .comparison(let filter) = forms[index] { filter } else { nil }
    }

    @inline(__always)
    func membership(at index: Int) -> MembershipFilter? {
        if index < forms.count, case .membership(let filter) = forms[index] { filter } else { nil }
    }
}
