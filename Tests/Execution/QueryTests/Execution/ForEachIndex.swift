/// In unoptimised code, this is many times faster than a loop over a range.
func forEachIndex(below count: Int, _ body: (Int) -> Void) {
    var index = 0
    while index < count {
        body(index)
        index += 1
    }
}
