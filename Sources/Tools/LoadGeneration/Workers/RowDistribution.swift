/// The distribution of requests over rows.
package enum RowDistribution: String, Sendable, CaseIterable {
    case uniform
    /// Row k in proportion to 1 / (k + 1)^0.99.
    case zipfian
    /// What YCSB calls zipfian: ten billion zipfian ranks, hashed onto the rows.
    case scrambled
    /// Zipfian, with the newest row as the most popular one.
    case latest
    /// 80% of the requests go to 20% of the rows.
    case hotspot
}
