/// A CIDR block, such as `10.1.0.0/16`.
package struct AddressRange: Hashable, Sendable, CustomStringConvertible {
    /// 4 or 16 bytes. The bits after the prefix are zero.
    package let address: [UInt8]
    package let prefixBitCount: Int

    /// Parses CIDR notation or a single address. Returns nil if the text is malformed.
    package init?(_ text: String) {
        let parts: [Substring] = text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        guard let address = InternetAddressText.bytes(String(parts[0])) else { return nil }
        var count: Int = address.count * 8
        if parts.count == 2 {
            guard let prefixLength = Int(parts[1]), parts[1].first?.isNumber ?? false,
                (0...count).contains(prefixLength)
            else {
                return nil
            }
            count = prefixLength
        }
        self.prefixBitCount = count
        self.address = AddressRange.masked(address, count)
    }

    package func contains(_ other: [UInt8]) -> Bool {
        other.count == address.count && AddressRange.masked(other, prefixBitCount) == address
    }

    package var description: String { "\(InternetAddressText.text(address))/\(prefixBitCount)" }

    private static func masked(_ address: [UInt8], _ bitCount: Int) -> [UInt8] {
        address.enumerated().map { index, byte in
            let prefixBits: Int = min(8, max(0, bitCount - index * 8))
            return byte & ~UInt8(truncatingIfNeeded: 0xFF >> prefixBits)
        }
    }
}
