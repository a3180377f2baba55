/// Levenshtein distance, for "did you mean" suggestions.
package enum EditDistance {
    /// Returns the number of byte insertions, deletions and substitutions that turn one name into the other.
    package static func between(_ left: String, _ right: String) -> Int {
        let a = Array(left.utf8)
        let b = Array(right.utf8)
        var row = Array(0...b.count)
        for i in stride(from: 1, through: a.count, by: 1) {
            var diagonal: Int = row[0]
            row[0] = i
            for j in stride(from: 1, through: b.count, by: 1) {
                let replaced: Int = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1)
                diagonal = row[j]
                row[j] = min(replaced, row[j] + 1, row[j - 1] + 1)
            }
        }
        return row[b.count]
    }

    /// Returns the closest name, breaking ties alphabetically, or nil if there are no candidates.
    package static func nearest(to name: String, among names: [String]) -> String? {
        let ranked = names.map { (distance: between(name, $0), name: $0) }
        return ranked.min { ($0.distance, $0.name) < ($1.distance, $1.name) }?.name
    }
}
