extension SourceCursor {
    package func skipDeadRows(upTo bound: [UInt8], isReversed: Bool) {
        if isReversed { skipRows(from: bound) } else { skipRows(before: bound) }
    }
}
