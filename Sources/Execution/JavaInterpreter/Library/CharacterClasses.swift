extension Unicode.Scalar {
    /// `Character.isLetter`.
    var isLetter: Bool {
        switch properties.generalCategory {
        case .uppercaseLetter, .lowercaseLetter, .titlecaseLetter, .modifierLetter, .otherLetter: true
        default: false
        }
    }
}

extension UInt16 {
    /// `Character.isWhitespace`, which excludes the no-break spaces.
    var isWhitespace: Bool {
        switch self {
        case 0x1C...0x20: true
        case 0x85, 0xA0, 0x2007, 0x202F: false
        default: scalar.properties.isWhitespace
        }
    }

    /// `Character.toUpperCase` or `toLowerCase`, which map to one character.
    func changingCase(toUpper: Bool) -> UInt16 {
        if self < 128 { return (self | 32) &- 97 >= 26 ? self : toUpper ? self & ~32 : self | 32 }
        let mapped: Text = [self].changingCase(toUpper: toUpper)
        if mapped.count == 1 || !toUpper { return mapped[0] }
        // A Greek letter with an iota subscript has a single capital only in title case.
        let title: Text = Text(scalar.properties.titlecaseMapping)
        return title.count == 1 ? title[0] : self
    }
}

extension Text {
    /// What `equalsIgnoreCase` compares.
    var caseFolded: Text { map { $0.changingCase(toUpper: true).changingCase(toUpper: false) } }

    /// `String.toUpperCase` or `toLowerCase` in the root locale.
    func changingCase(toUpper: Bool) -> Text {
        if allSatisfy({ $0 < 128 }) { return map { $0.changingCase(toUpper: toUpper) } }
        var (result, index): (Text, Int) = ([], 0)
        for point in codePoints {
            if point == 0x3A3, !toUpper, hasCasedLetter(from: index, step: -1), !hasCasedLetter(from: index, step: 1) {
                result.append(0x3C2)  // the final sigma
            } else if let properties = Unicode.Scalar(UInt32(point))?.properties {
                result += Text(toUpper ? properties.uppercaseMapping : properties.lowercaseMapping)
            } else {
                result.append(point.char)
            }
            index += point > 0xFFFF ? 2 : 1
        }
        return result
    }

    /// Whether the word around `start` has a cased letter on one side of it.
    private func hasCasedLetter(from start: Int, step: Int) -> Bool {
        var index: Int = start + step
        while !scalar(index).properties.isCased {
            let category: Unicode.GeneralCategory = scalar(index).properties.generalCategory
            let joinsLetters: Bool =
                scalar(index).isAny(of: "-_.'\"") && scalar(index - 1).isLetter && scalar(index + 1).isLetter
            guard joinsLetters || category == .nonspacingMark || category == .decimalNumber else { return false }
            index += step
        }
        return true
    }
}
