package import NodeRuntime
package import Query

extension NodeConfiguration {
    /// - Throws: if a list has an unknown value, or thresholds contradict each other.
    package func guardrails() throws(ConfigurationError) -> GuardrailSettings {
        var settings: GuardrailSettings = GuardrailSettings()
        for guardrail in ThresholdGuardrail.allCases {
            let (warnKey, failKey): (SettingKey<Int?>, SettingKey<Int?>) = guardrail.keys
            settings.warnThresholds[guardrail] = self[warnKey]
            settings.failThresholds[guardrail] = self[failKey]
            if let warn = settings.warnThresholds[guardrail], let fail = settings.failThresholds[guardrail],
                guardrail.isViolated(by: warn, threshold: fail)
            {
                throw .permanent(
                    "The warn threshold \(text(of: warnKey)) for \(warnKey.name) should be "
                        + "\(warn > fail ? "lower" : "greater") than the fail threshold \(text(of: failKey))."
                )
            }
        }
        for feature in FeatureGuardrail.allCases {
            if !self[feature.enabledKey] { settings.disabledFeatures.insert(feature) }
            if let key = feature.warnedKey, self[key] { settings.warnedFeatures.insert(feature) }
        }
        for guardrail in ValuesGuardrail.allCases {
            for treatment in guardrail.treatments {
                guard let key = guardrail.key(for: treatment) else { continue }
                let values: [String] = try chosen(key, among: guardrail.choices)
                if !values.isEmpty { settings.lists[guardrail, default: [:]][treatment] = values }
            }
        }
        for kind in RateLimits.Kind.allCases {
            if self[kind.keys.limit] > 0 { settings.rates.defaults[kind] = self[kind.keys.limit] }
            settings.rates.overrides[kind] = try overrides(kind)
        }
        settings.allowsDropCompactStorage = self[.dropCompactStorageEnabled]
        settings.diskByteCount = self[.dataDiskUsageMaxDiskSize]
        return settings
    }

    private func items(_ key: SettingKey<String>) -> [String] {
        self[key].split(separator: ",").map(NodeConfiguration.trimmed).filter { !$0.isEmpty }
    }

    static func trimmed(_ text: Substring) -> String {
        String(text.drop(while: \.isWhitespace).reversed().drop(while: \.isWhitespace).reversed())
    }

    private func chosen(_ key: SettingKey<String>, among choices: [String]) throws(ConfigurationError) -> [String] {
        let given: [String] = items(key)
        for item in given where !choices.contains(where: { $0.lowercased() == item.lowercased() }) {
            throw .permanent(
                "Invalid value \"\(item)\" for setting \(key.name): expected any of \(choices.joined(separator: ", "))."
            )
        }
        return choices.filter { choice in given.contains { $0.lowercased() == choice.lowercased() } }
    }

    private func overrides(_ kind: RateLimits.Kind) throws(ConfigurationError) -> [String: Int]? {
        var rates: [String: Int] = [:]
        for item in items(kind.keys.overrides) {
            guard let sign = item.lastIndex(of: "="), case let name = NodeConfiguration.trimmed(item[..<sign]),
                kind == .role ? !name.isEmpty : name.split(separator: ".").count == 2,
                let rate = Int(NodeConfiguration.trimmed(item[sign...].dropFirst())),
                (0...RateLimits.maximumPerSecond).contains(rate),
                rates.updateValue(rate, forKey: name) == nil
            else {
                throw .permanent(
                    "Invalid value \"\(item)\" for setting \(kind.keys.overrides.name): expected "
                        + "\(kind == .role ? "role" : "keyspace.table")=number, "
                        + "from 0 to \(RateLimits.maximumPerSecond), and each name once."
                )
            }
        }
        return rates.isEmpty ? nil : rates
    }
}
