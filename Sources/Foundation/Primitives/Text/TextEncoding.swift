/// The character encodings supported for users' files.
package enum TextEncoding: String, CaseIterable, Sendable {
    case utf8 = "UTF-8"
    /// Little-endian, as Windows writes it, unless a byte order mark indicates otherwise.
    case utf16 = "UTF-16"
    case utf16LittleEndian = "UTF-16LE"
    case utf16BigEndian = "UTF-16BE"
    case latin1 = "ISO-8859-1"
    case latin2 = "ISO-8859-2"
    case latin9 = "ISO-8859-15"
    case windows1250 = "Windows-1250"
    case windows1251 = "Windows-1251"
    case windows1252 = "Windows-1252"
    case codePage850 = "CP850"
    case macRoman = "MacRoman"

    /// Looks up an encoding by name or alias, ignoring case and hyphens.
    package init?(named name: String) {
        let letters: String = name.lowercased().filter { $0.isLetter || $0.isNumber }
        if let known = TextEncoding.aliases[letters] {
            self = known
            return
        }
        let same: TextEncoding? = TextEncoding.allCases.first { encoding in
            encoding.rawValue.lowercased().filter { $0.isLetter || $0.isNumber } == letters
        }
        guard let same else { return nil }
        self = same
    }

    /// A list of all encoding names, to show to the user.
    package static var names: String { allCases.map(\.rawValue).joined(separator: ", ") }

    private static let aliases: [String: TextEncoding] = [
        "ascii": .utf8, "usascii": .utf8, "utf8sig": .utf8, "u8": .utf8, "unicode": .utf16, "ucs2": .utf16,
        "latin1": .latin1, "l1": .latin1, "latin2": .latin2, "latin9": .latin9, "cp1250": .windows1250,
        "cp1251": .windows1251, "cp1252": .windows1252, "ansi": .windows1252, "ibm850": .codePage850,
        "macintosh": .macRoman, "mac": .macRoman,
    ]

    /// For a single-byte encoding, the UTF-8 of each byte from 0x80 up, empty if the byte is undefined. Nil for other
    /// encodings.
    var upperHalf: [[UInt8]]? {
        guard let letters = upperLetters else { return nil }
        // The ISO encodings have control characters before 0xA0.
        let hasControls: Bool = letters.unicodeScalars.count == 96
        let controls: [Unicode.Scalar] = hasControls ? (UInt8(0x80)...0x9F).map { Unicode.Scalar($0) } : []
        return (controls + Array(letters.unicodeScalars)).map { $0 == "\u{FFFD}" ? [] : Array(String($0).utf8) }
    }

    private var upperLetters: String? {
        switch self {
        case .utf8, .utf16, .utf16LittleEndian, .utf16BigEndian: nil
        case .latin1: String(String.UnicodeScalarView((UInt8(0xA0)...0xFF).map { Unicode.Scalar($0) }))
        case .windows1250:
            "€\u{FFFD}‚\u{FFFD}„…†‡\u{FFFD}‰Š‹ŚŤŽŹ\u{FFFD}‘’“”•–—\u{FFFD}™š›śťžź\u{A0}ˇ˘Ł¤Ą¦§¨©Ş«¬"
                + "\u{AD}®Ż°±˛ł´µ¶·¸ąş»Ľ˝ľżŔÁÂĂÄĹĆÇČÉĘËĚÍÎĎĐŃŇÓÔŐÖ×ŘŮÚŰÜÝŢßŕáâăäĺćçčéęëěíîďđńňóôőö÷řůúűü"
                + "ýţ˙"
        case .windows1251:
            "ЂЃ‚ѓ„…†‡€‰Љ‹ЊЌЋЏђ‘’“”•–—\u{FFFD}™љ›њќћџ\u{A0}ЎўЈ¤Ґ¦§Ё©Є«¬\u{AD}®Ї°±Ііґµ¶·ё№є»јЅѕїАБВГ"
                + "ДЕЖЗИЙКЛМНОПРСТУФХЦЧШЩЪЫЬЭЮЯабвгдежзийклмнопрстуфхцчшщъыьэюя"
        case .windows1252:
            "€\u{FFFD}‚ƒ„…†‡ˆ‰Š‹Œ\u{FFFD}Ž\u{FFFD}\u{FFFD}‘’“”•–—˜™š›œ\u{FFFD}žŸ\u{A0}¡¢£¤¥¦§¨©ª«¬"
                + "\u{AD}®¯°±²³´µ¶·¸¹º»¼½¾¿ÀÁÂÃÄÅÆÇÈÉÊËÌÍÎÏÐÑÒÓÔÕÖ×ØÙÚÛÜÝÞßàáâãäåæçèéêëìíîïðñòóôõö÷øùúûü"
                + "ýþÿ"
        case .latin2:
            "\u{A0}Ą˘Ł¤ĽŚ§¨ŠŞŤŹ\u{AD}ŽŻ°ą˛ł´ľśˇ¸šşťź˝žżŔÁÂĂÄĹĆÇČÉĘËĚÍÎĎĐŃŇÓÔŐÖ×ŘŮÚŰÜÝŢßŕáâăäĺćçčéę"
                + "ëěíîďđńňóôőö÷řůúűüýţ˙"
        case .latin9:
            "\u{A0}¡¢£€¥Š§š©ª«¬\u{AD}®¯°±²³Žµ¶·ž¹º»ŒœŸ¿ÀÁÂÃÄÅÆÇÈÉÊËÌÍÎÏÐÑÒÓÔÕÖ×ØÙÚÛÜÝÞßàáâãäåæçèéê"
                + "ëìíîïðñòóôõö÷øùúûüýþÿ"
        case .codePage850:
            "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜø£Ø×ƒáíóúñÑªº¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐└┴┬├─┼ãÃ╚╔╩╦╠═╬¤ðÐÊËÈ"
                + "ıÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµþÞÚÛÙýÝ¯´\u{AD}±‗¾¶§÷¸°¨·¹³²■\u{A0}"
        case .macRoman:
            "ÄÅÇÉÑÖÜáàâäãåçéèêëíìîïñóòôöõúùûü†°¢£§•¶ß®©™´¨≠ÆØ∞±≤≥¥µ∂∑∏π∫ªºΩæø¿¡¬√ƒ≈∆«»…\u{A0}ÀÃÕŒœ"
                + "–—“”‘’÷◊ÿŸ⁄€‹›\u{FB01}\u{FB02}‡·‚„‰ÂÊÁËÈÍÎÏÌÓÔ\u{F8FF}ÒÚÛÙıˆ˜¯˘˙˚¸˝˛ˇ"
        }
    }
}
