import Primitives
import SystemHost
import Testing

@Suite struct PrivateInputTests {
    /// What comes of keys; nil when the line goes on.
    private func typed(_ keys: String) -> HiddenLineEditor.End? {
        var line = HiddenLineEditor()
        for byte in keys.utf8 {
            if let end = line.feed(byte) { return end }
        }
        return nil
    }

    @Test(arguments: [
        ("secret\n", "secret"), ("\r", ""), ("ab\u{7F}c\r", "ac"), ("aä\u{7F}\u{8}\u{8}b\n", "b"), ("ab\u{15}c\n", "c"),
        ("ab\u{4}", "ab"), ("p ä ß\n", "p ä ß"),
    ])
    func anUnseenLineIsEdited(keys: String, text: String) {
        #expect(typed(keys)?.text == text)
    }

    @Test(arguments: ["\u{3}", "secret\u{3}", "\u{4}"]) func whoInterruptsSaysNothing(keys: String) {
        #expect(typed(keys) != nil && typed(keys)?.text == nil)
    }

    @Test func anUnseenLineHasALimit() {
        let keys = String(repeating: "x", count: HiddenLineEditor.byteLimit + 1) + "\n"
        #expect(typed(keys)?.text?.utf8.count == HiddenLineEditor.byteLimit)
        #expect(typed("secret") == nil)
    }

    @Test func aPrivateFileIsOpenToNobodyElse() async throws {
        try await withOperatingSystem { _, folder in
            try SmallFiles.write([1], to: folder + "/own", isPrivate: true)
            try SmallFiles.write([1], to: folder + "/open")
            #expect(!SmallFiles.isAccessibleToOtherUsers(folder + "/own"))
            #expect(SmallFiles.isAccessibleToOtherUsers(folder + "/open"))
            #expect(!SmallFiles.isAccessibleToOtherUsers(folder + "/absent"))
        }
    }
}
