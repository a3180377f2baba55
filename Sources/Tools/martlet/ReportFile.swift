import ArgumentParser
import Bench
import Environment
import SystemHost

/// The page that `martlet bench --report` makes, or adds a run to.
struct ReportFile {
    private let path: String

    /// Looks before anything is measured whether the page can be made.
    init(_ path: String) throws {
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
        let page: String = ReportPage.page(of: try earlierRuns() + reports.map(\.json))
        do {
            try SmallFiles.write(Array(page.utf8), to: path)
        } catch {
            _ = Terminal.write("martlet bench: the report could not be written: \(error)\n", to: .error)
            throw ExitCode(2)
        }
        _ = Terminal.write("The report is in \(path).\n", to: .error)
    }

    /// This machine in words.
    static var machine: String {
        let known: [UInt8] = (try? SmallFiles.read("/proc/cpuinfo")) ?? []
        let lines: [Substring] = String(decoding: known, as: UTF8.self).split(separator: "\n")
        let model: Substring? = lines.first { $0.hasPrefix("model name") }?.split(separator: ":").last
        let count: Int = ProcessResources.processorCount
        let parts: [String] = [
            model.map { $0.trimmingPrefix(" ").description } ?? "", "\(count) CPU\(count == 1 ? "" : "s")",
            "\(ProcessResources.memoryByteCount >> 30) GiB",
        ]
        return parts.filter { !$0.isEmpty }.joined(separator: ", ")
    }
}
