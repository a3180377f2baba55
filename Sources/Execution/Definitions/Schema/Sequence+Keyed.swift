extension Sequence {
    /// Returns the first element for each name. Searching for each column of a statement would take quadratic time.
    func keyed(by name: (Element) -> String) -> [String: Element] {
        Dictionary(map { (name($0), $0) }) { first, _ in first }
    }
}
