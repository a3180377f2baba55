import Glibc

/// The time zone of this process, from the system's zoneinfo files.
package enum ProcessZone {
    /// Moves the whole process to a zone such as `Europe/Berlin`. Call it at startup only: it changes the environment.
    ///
    /// - Returns: the UTC offset in seconds for seconds since 1970; nil when the system has no such zone.
    package static func select(_ name: String) -> (@Sendable (Int64) -> Int)? {
        // The C library silently treats an unknown zone as UTC.
        let path: String = "/usr/share/zoneinfo/" + name
        guard let bytes = try? SmallFiles.read(path, limit: 1 << 20), bytes.starts(with: "TZif".utf8),
            setenv("TZ", ":" + path, 1) == 0
        else { return nil }
        return current
    }

    /// The UTC offset in the zone of `TZ`, or else of `/etc/localtime`.
    package static var current: @Sendable (Int64) -> Int {
        tzset()
        return { instant in
            var seconds = time_t(instant)
            var parts = tm()
            return localtime_r(&seconds, &parts) == nil ? 0 : parts.tm_gmtoff
        }
    }
}
