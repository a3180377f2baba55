/// Parses and prints the sizes in table options: `100MiB`, `1 GB`, `2048B`.
package enum ByteSizeText {
    package static let prefixes: [Character] = Array("KMGTPEZY")

    /// Returns the number of bytes, or nil unless the text is a number, an optional unit prefix, and `B`.
    package static func parse(_ text: String) -> Double? {
        guard text.hasSuffix("B") else { return nil }
        var body: Substring = text.dropLast()
        var factor: Double = 1
        let isBinary: Bool = body.hasSuffix("i")
        if isBinary { body.removeLast() }
        if let last = body.last, let index = prefixes.firstIndex(of: last == "k" ? "K" : last) {
            body.removeLast()
            for _ in 0...index { factor *= isBinary ? 1024 : 1000 }
        } else if isBinary {
            return nil
        }
        while let last = body.last, last.isWhitespace { body.removeLast() }
        guard let number = Double(body), !number.isNaN else { return nil }
        return (number * factor).rounded(.towardZero)
    }

    /// Formats a size like `1.000MiB`.
    package static func print(_ byteCount: Double) -> String {
        var value: Double = byteCount
        var index = -1
        while value.magnitude >= 1024, index < prefixes.count - 1 {
            value /= 1024
            index += 1
        }
        return index < 0 ? "\(Int64(value))B" : "\(JavaText.thousandths(value))\(prefixes[index])iB"
    }
}
