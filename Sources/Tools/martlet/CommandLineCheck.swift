import ArgumentParser
import Primitives

/// Validates the whole command line before a command parses it.
enum CommandLineCheck {
    /// Returns an error message for the first argument that is not valid UTF-8, if any.
    ///
    /// It checks the raw bytes, because `CommandLine.arguments` replaces invalid ones, and the replacement characters
    /// would be stored.
    static func unreadableArgument() -> String? {
        let words: [String] = CommandLine.arguments
        for index in words.indices.dropFirst() {
            guard let bytes = CommandLine.unsafeArgv[index], String(validatingCString: bytes) == nil else { continue }
            // Only option names are quoted, because any other argument may be a password.
            let option: Substring = index > 1 ? words[index - 1].prefix { $0 != "=" } : ""
            let location: String =
                index == 1
                ? "The first argument" : "Argument \(index)" + (option.hasPrefix("-") ? ", after '\(option)'," : "")
            let advice: String =
                words[1] == ShellCommand.configuration.commandName
                ? ", or save the statements in a file and pass it with -f FILE and --encoding" : ""
            return "\(location) is not valid UTF-8: set the terminal to UTF-8\(advice)."
        }
        return nil
    }

    /// Returns an error message with a suggestion if the command is unknown; otherwise nil.
    static func unknownCommand(_ arguments: [String]) -> String? {
        var command: any ParsableCommand.Type = MartletCommand.self
        var path = "martlet"
        for word in arguments {
            let commands: [any ParsableCommand.Type] = command.configuration.subcommands
            if commands.isEmpty || word.hasPrefix("-") || word == "help" { return nil }
            if let next = commands.first(where: { $0.configuration.commandName == word }) {
                command = next
                path += " " + word
                continue
            }
            let names: [String] = commands.compactMap { $0.configuration.commandName }
            let suggestion: String = nearestCommand(word, names).map { " Did you mean '\(path) \($0)'?" } ?? ""
            return "There is no command '\(path) \(word)'.\(suggestion) '\(path) --help' lists the commands."
        }
        return nil
    }

    /// Returns the command most similar to an unknown word, if any is close.
    private static func nearestCommand(_ word: String, _ names: [String]) -> String? {
        // Transposed letters are the likeliest typo, but count as two edits in `EditDistance`.
        if let anagram = names.first(where: { $0.sorted() == word.sorted() }) { return anagram }
        guard let nearest = EditDistance.nearest(to: word, among: names),
            EditDistance.between(word, nearest) <= min(2, word.utf8.count - 1)
        else { return nil }
        return nearest
    }
}
