/// Compares names byte by byte, as CQL does. Swift's `==` also accepts canonically equivalent strings.
extension String {
    package func isExactly(_ other: String) -> Bool { utf8.elementsEqual(other.utf8) }
}

extension [String] {
    package func firstIndex(ofExactly name: String) -> Int? { firstIndex { $0.isExactly(name) } }
}
