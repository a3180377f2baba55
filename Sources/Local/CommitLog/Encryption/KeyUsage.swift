/// Counts files by their content and their key.
package struct KeyUsage: Sendable {
    package struct Group: Sendable {
        package let content: String
        /// Nil for files that are not encrypted.
        package let key: KeyID?
        package let example: String
        package fileprivate(set) var fileCount: Int = 0
        package fileprivate(set) var byteCount: Int = 0
    }

    package private(set) var groups: [Group] = []

    package init() {}

    package mutating func add(_ path: String, of content: String, key: KeyID?, byteCount: Int) {
        let index: Int = groups.firstIndex { $0.content == content && $0.key == key } ?? groups.count
        if index == groups.count { groups.append(Group(content: content, key: key, example: path)) }
        groups[index].fileCount += 1
        groups[index].byteCount &+= byteCount
    }
}
