/// The certificate names that swift-nio-ssl does not expose (RFC 5280, sections 4.1 and 4.2.1.6).
///
/// Anything that cannot be parsed is omitted, so that no peer gets a name that its certificate does not clearly have.
struct SubjectNames: Equatable {
    private(set) var commonName: String?
    private(set) var uris: [String] = []

    /// - Parameter certificate: in DER.
    init(certificate: [UInt8]) {
        guard let outer = DERElement.all(in: certificate[...]).first,
            let signed = DERElement.all(in: outer.contents).first
        else { return }
        let fields: [DERElement] = DERElement.all(in: signed.contents)
        // A version 1 certificate omits the version. The subject follows the serial number, algorithm, issuer and
        // validity.
        let subject: Int = fields.first?.tag == DERElement.version ? 5 : 4
        if fields.indices.contains(subject) { commonName = SubjectNames.commonName(fields[subject]) }
        if let extensions = fields.last, extensions.tag == DERElement.extensions {
            uris = SubjectNames.uris(extensions)
        }
    }

    /// Returns the last common name, which is the most specific one.
    private static func commonName(_ subject: DERElement) -> String? {
        let attributes: [[DERElement]] = DERElement.all(in: subject.contents).flatMap {
            DERElement.all(in: $0.contents)
        }.map { DERElement.all(in: $0.contents) }
        let last: [DERElement]? = attributes.last { $0.first?.isIdentifier([0x55, 0x04, 0x03]) ?? false }
        guard let last, last.count == 2, DERElement.textTags.contains(last[1].tag) else { return nil }
        return String(validating: last[1].contents, as: UTF8.self)
    }

    private static func uris(_ extensions: DERElement) -> [String] {
        guard let list = DERElement.all(in: extensions.contents).first else { return [] }
        let found: [[DERElement]] = DERElement.all(in: list.contents).map { DERElement.all(in: $0.contents) }.filter {
            $0.first?.isIdentifier([0x55, 0x1D, 0x11]) ?? false
        }
        // The optional critical flag may come between the identifier and the value.
        guard found.count == 1, let value = found[0].last, value.tag == DERElement.octets,
            let names = DERElement.all(in: value.contents).first
        else { return [] }
        return DERElement.all(in: names.contents).filter { $0.tag == DERElement.uri }.compactMap { name in
            guard name.contents.allSatisfy({ $0 > 0x20 && $0 < 0x7F }) else { return nil }
            return String(decoding: name.contents, as: UTF8.self)
        }
    }
}

/// One ASN.1 value in DER (X.690, section 10).
private struct DERElement {
    static let identifier: UInt8 = 0x06
    static let octets: UInt8 = 0x04
    static let version: UInt8 = 0xA0
    static let extensions: UInt8 = 0xA3
    static let uri: UInt8 = 0x86
    /// The string types that are UTF-8 or a subset of it: UTF8String, PrintableString and IA5String.
    static let textTags: Set<UInt8> = [0x0C, 0x13, 0x16]

    let tag: UInt8
    let contents: ArraySlice<UInt8>

    func isIdentifier(_ bytes: [UInt8]) -> Bool {
        tag == DERElement.identifier && contents.elementsEqual(bytes)
    }

    /// Parses consecutive elements. Returns none if the bytes are malformed.
    static func all(in bytes: ArraySlice<UInt8>) -> [DERElement] {
        var rest: ArraySlice<UInt8> = bytes
        var found: [DERElement] = []
        while let tag = rest.popFirst() {
            guard let count = length(&rest), count <= rest.count else { return [] }
            found.append(DERElement(tag: tag, contents: rest.prefix(count)))
            rest = rest.dropFirst(count)
        }
        return found
    }

    /// Reads a length: one byte up to 127, otherwise a byte count and that many bytes. Certificates need at most three.
    private static func length(_ rest: inout ArraySlice<UInt8>) -> Int? {
        guard let first = rest.popFirst() else { return nil }
        if first < 0x80 { return Int(first) }
        let byteCount = Int(first & 0x7F)
        guard 1...3 ~= byteCount, byteCount <= rest.count else { return nil }
        var length = 0
        for _ in 0..<byteCount { length = length << 8 | Int(rest.popFirst() ?? 0) }
        return length
    }
}
