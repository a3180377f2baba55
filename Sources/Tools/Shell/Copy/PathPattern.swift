import Environment

/// Expands glob patterns with `*`, `?` and `[abc]`.
struct PathPattern {
    let disk: any Disk

    /// Expands a comma-separated list of paths and patterns, as cqlsh does.
    ///
    /// - Throws: if a path matches no file.
    func files(_ list: String) async throws -> [String] {
        // An existing file may have a comma in its name.
        if try await isFile(list) { return [list] }
        var files: [String] = []
        for part in list.unicodeScalars.split(separator: ",") {
            let path = String(
                String.UnicodeScalarView(part.drop { $0 == " " }.reversed().drop { $0 == " " }.reversed()))
            if try await isFile(path) {
                files.append(path)
                continue
            }
            let found: [String] = PathPattern.isPattern(path) ? try await matches(path) : []
            if found.isEmpty {
                let isDirectory: Bool = try await disk.kind(of: path) != nil
                throw CopyCommand.Fault(
                    message: isDirectory
                        ? "Can't open '\(path)' for reading: it is a directory; use '\(path)/*.csv' for the files in it"
                        : "Can't open '\(path)' for reading: no matching file found")
            }
            files += found
        }
        if files.isEmpty {
            throw CopyCommand.Fault(message: "Can't open '\(list)' for reading: the file name is empty")
        }
        return files
    }

    private func isFile(_ path: String) async throws -> Bool {
        if case .file? = try await disk.kind(of: path) { return true }
        return false
    }

    /// Returns the files that match a pattern, sorted by name.
    private func matches(_ pattern: String) async throws -> [String] {
        var found: [String] = [pattern.unicodeScalars.first == "/" ? "/" : ""]
        let parts: [String] = pattern.unicodeScalars.split(separator: "/").map { String($0) }
        for (index, part) in parts.enumerated() {
            let isLast: Bool = index == parts.count - 1
            var next: [String] = []
            for folder in found {
                let names: [String]
                if PathPattern.isPattern(part) {
                    // An unreadable directory contributes no files.
                    let directory: String =
                        folder.isEmpty ? "." : folder == "/" ? "/" : String(folder.unicodeScalars.dropLast())
                    names = (try? await disk.list(directory)) ?? []
                } else {
                    names = [part]
                }
                for name in names where PathPattern.matches(Array(name.unicodeScalars), Array(part.unicodeScalars)) {
                    let path: String = folder + name
                    if isLast {
                        if try await isFile(path) { next.append(path) }
                    } else if try await disk.kind(of: path) == .directory {
                        next.append(path + "/")
                    }
                }
            }
            found = next
        }
        return found
    }

    private static func isPattern(_ text: some StringProtocol) -> Bool {
        text.utf8.contains { "*?[".utf8.contains($0) }
    }

    /// Whether a name matches one component of a pattern. Hidden files match only an explicit leading dot.
    static func matches(_ name: [Unicode.Scalar], _ pattern: [Unicode.Scalar]) -> Bool {
        if name.first == ".", pattern.first != "." { return false }
        var (index, patternIndex): (Int, Int) = (0, 0)
        // The position of the last star, and how much of the name it has consumed.
        var star: (patternIndex: Int, index: Int)?
        while index < name.count {
            if patternIndex < pattern.count, pattern[patternIndex] == "*" {
                star = (patternIndex, index)
                patternIndex += 1
            } else if let next = step(name[index], pattern, patternIndex) {
                index += 1
                patternIndex = next
            } else if let last = star {
                star = (last.patternIndex, last.index + 1)
                index = last.index + 1
                patternIndex = last.patternIndex + 1
            } else {
                return false
            }
        }
        return pattern[patternIndex...].allSatisfy { $0 == "*" }
    }

    /// Matches one character. Returns the next pattern position, or nil on a mismatch.
    private static func step(_ character: Unicode.Scalar, _ pattern: [Unicode.Scalar], _ patternIndex: Int) -> Int? {
        guard patternIndex < pattern.count else { return nil }
        if pattern[patternIndex] == "?" { return patternIndex + 1 }
        guard pattern[patternIndex] == "[", let end = pattern[(patternIndex + 1)...].dropFirst().firstIndex(of: "]")
        else {
            return pattern[patternIndex] == character ? patternIndex + 1 : nil
        }
        var letters: ArraySlice<Unicode.Scalar> = pattern[(patternIndex + 1)..<end]
        let isInverted: Bool = letters.first == "!"
        if isInverted { letters = letters.dropFirst() }
        var isInside = false
        while let first = letters.first {
            if letters.count > 2, letters[letters.startIndex + 1] == "-" {
                let last: Unicode.Scalar = letters[letters.startIndex + 2]
                isInside = isInside || first <= character && character <= last
                letters = letters.dropFirst(3)
            } else {
                isInside = isInside || first == character
                letters = letters.dropFirst()
            }
        }
        return isInside != isInverted ? end + 1 : nil
    }
}
