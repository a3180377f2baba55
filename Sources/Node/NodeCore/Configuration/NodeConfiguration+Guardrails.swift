package import Query

extension NodeConfiguration {
    /// - Throws: if a list has an unknown value, or thresholds contradict each other.
    package func guardrails() throws(ConfigurationError) -> GuardrailSettings {
        var settings: GuardrailSettings = GuardrailSettings()
        for guardrail in ThresholdGuardrail.allCases {
            settings.warnThresholds[guardrail] = threshold(guardrail.warnSetting)
            settings.failThresholds[guardrail] = threshold(guardrail.failSetting)
            if let warn = settings.warnThresholds[guardrail], let fail = settings.failThresholds[guardrail],
                guardrail.isViolated(by: warn, threshold: fail)
            {
                throw .permanent(
                    "The warn threshold \(text(guardrail.warnSetting)) for \(guardrail.warnSetting) should be "
                        + "\(warn > fail ? "lower" : "greater") than the fail threshold \(text(guardrail.failSetting))."
                )
            }
        }
        for feature in FeatureGuardrail.allCases {
            if !boolean(feature.enabledSetting) { settings.disabledFeatures.insert(feature) }
            if let name = feature.warnedSetting, boolean(name) { settings.warnedFeatures.insert(feature) }
        }
        for guardrail in ValuesGuardrail.allCases {
            for treatment in guardrail.treatments {
                let values: [String] = try chosen(guardrail.setting(treatment), among: guardrail.choices)
                if !values.isEmpty { settings.lists[guardrail, default: [:]][treatment] = values }
            }
        }
        for kind in RateLimits.Kind.allCases {
            if integer(kind.rawValue) > 0 { settings.rates.standard[kind] = integer(kind.rawValue) }
            settings.rates.overrides[kind] = try overrides(kind)
        }
        settings.allowsDropCompactStorage = boolean("drop_compact_storage_enabled")
        settings.diskByteCount = threshold("data_disk_usage_max_disk_size")
        return settings
    }

    /// A count, bytes or microseconds; nil when the threshold is disabled.
    private func threshold(_ name: String) -> Int? {
        let value: Int
        switch Settings.named(name)?.kind {
        case .size: value = byteCount(name)
        case .duration: value = Int((SettingText.duration(text(name)) ?? 0) / 1_000)
        default: return integer(name) < 0 ? nil : integer(name)
        }
        return value == 0 ? nil : value
    }

    private func items(_ name: String) -> [String] {
        text(name).split(separator: ",").map(NodeConfiguration.trimmed).filter { !$0.isEmpty }
    }

    private static func trimmed(_ text: Substring) -> String {
        String(text.drop(while: \.isWhitespace).reversed().drop(while: \.isWhitespace).reversed())
    }

    private func chosen(_ name: String, among choices: [String]) throws(ConfigurationError) -> [String] {
        let given: [String] = items(name)
        for item in given where !choices.contains(where: { $0.lowercased() == item.lowercased() }) {
            throw .permanent(
                "Invalid value \"\(item)\" for setting \(name): expected any of \(choices.joined(separator: ", ")).")
        }
        return choices.filter { choice in given.contains { $0.lowercased() == choice.lowercased() } }
    }

    private func overrides(_ kind: RateLimits.Kind) throws(ConfigurationError) -> [String: Int]? {
        var rates: [String: Int] = [:]
        for item in items(kind.overridesSetting) {
            guard let sign = item.lastIndex(of: "="), case let name = NodeConfiguration.trimmed(item[..<sign]),
                kind == .role ? !name.isEmpty : name.split(separator: ".").count == 2,
                let rate = Int(NodeConfiguration.trimmed(item[sign...].dropFirst())),
                (0...RateLimits.maximumPerSecond).contains(rate),
                rates.updateValue(rate, forKey: name) == nil
            else {
                throw .permanent(
                    "Invalid value \"\(item)\" for setting \(kind.overridesSetting): expected "
                        + "\(kind == .role ? "role" : "keyspace.table")=number, "
                        + "from 0 to \(RateLimits.maximumPerSecond), and each name once."
                )
            }
        }
        return rates.isEmpty ? nil : rates
    }
}
