package import Primitives

extension LogHistogram {
    /// Records the values that a histogram has gained since an earlier copy, each as the upper bound of its bucket.
    package mutating func add(_ current: LogHistogram, since before: LogHistogram) {
        for (bucket, count) in current.filledBuckets {
            let earlier: UInt64 = before.count(inBuckets: bucket..<(bucket + 1))
            if count > earlier { record(LogHistogram.upperBound(of: bucket), times: count - earlier) }
        }
    }
}
