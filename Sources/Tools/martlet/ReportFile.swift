import ArgumentParser
import Bench
import Environment
import SystemHost

/// The HTML report that `martlet bench --report` creates or adds a run to.
struct ReportFile {
    private let path: String

    /// Checks that the report can be written before anything is measured.
    init(_ path: String) throws {
        // Reading the earlier runs from these would wait forever.
        if ["-", "/dev/stdout", "/dev/stderr"].contains(path) {
            throw ValidationError("The report must be a file, not \(path).")
        }
        self.path = path
        _ = try earlierRuns()
        try ReportFile.checkWritable(path)
    }

    private func earlierRuns() throws -> [String] {
        do {
            let text = String(decoding: try SmallFiles.read(path), as: UTF8.self)
            guard let runs = text.isEmpty ? [] : ReportPage.runs(of: text) else {
                throw ValidationError(
                    "\(path) exists and is not a martlet bench report. Choose another file, or remove it.")
            }
            return runs
        } catch DiskError.notFound(_) {
            return []
        } catch let error as DiskError {
            throw ValidationError("The report cannot be created: \(error).")
        }
    }

    /// Creates an output file if it is missing, so that a wrong path fails before the run and not after it.
    static func checkWritable(_ path: String) throws {
        do {
            try SmallFiles.append([], to: path)
        } catch {
            _ = Terminal.write("martlet bench: \(path) cannot be written: \(error)\n", to: .error)
            throw ExitCode(2)
        }
    }

    func add(_ reports: [BenchReport]) throws {
        // Another process may have added its run since this one started.
        let earlier: [String] = try earlierRuns()
        do {
            try SmallFiles.write(Array(ReportPage.page(of: earlier + reports.map(\.json)).utf8), to: path)
        } catch {
            // The failed write has truncated the file. Even a full disk has space for the earlier runs.
            try SmallFiles.write(earlier.isEmpty ? [] : Array(ReportPage.page(of: earlier).utf8), to: path)
            throw error
        }
        _ = Terminal.write("The report is in \(path).\n", to: .error)
    }

    /// A description of this machine.
    static var machine: String {
        let cpuInfo: [UInt8] = (try? SmallFiles.read("/proc/cpuinfo")) ?? []
        let lines: [Substring] = String(decoding: cpuInfo, as: UTF8.self).split(separator: "\n")
        let model: Substring? = lines.first { $0.hasPrefix("model name") }?.split(separator: ":").last
        let count: Int = ProcessResources.cpuCount
        let parts: [String] = [
            model.map { $0.trimmingPrefix(" ").description } ?? "", "\(count) CPU\(count == 1 ? "" : "s")",
            "\(ProcessResources.memoryByteCount >> 30) GiB",
        ]
        return parts.filter { !$0.isEmpty }.joined(separator: ", ")
    }
}
