import Testing

@Suite struct MathTests {
    private static let signs: [(String, String)] = [
        ("2.5, -1", "-2.5"), ("-0.1f, 3", "0.1"), ("1, -0.0", "-1.0"), ("0, -1", "-0.0"), ("-2, 0.0 / 0", "2.0"),
    ]

    @Test(arguments: signs) func copySignTakesTheSignOfItsSecondArgument(arguments: String, result: String) {
        #expect(outcome("return \"\" + Math.copySign(\(arguments));") == result)
    }
}
