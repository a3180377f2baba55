import Glibc

/// The time zone of this process, from the system's zoneinfo files.
package enum ProcessZone {
    /// Sets the process's time zone, such as `Europe/Berlin`. Call it only at startup: it changes the environment.
    ///
    /// - Returns: a function from seconds since 1970 to the UTC offset in seconds, or nil if the zone is unknown.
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
