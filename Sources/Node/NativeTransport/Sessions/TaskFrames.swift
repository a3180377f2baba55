/// Saves most allocations of a deep chain of asynchronous calls.
///
/// The Swift runtime allocates a task's frames in slabs of a kilobyte, and keeps freed slabs until the task ends. One large
/// frame therefore leaves a slab in which the later ones fit: those of an index read take about 44 KiB.
/// Benchmarks/counts shows whether a new runtime still does that.
enum TaskFrames {
    /// It is not optimized, so that its frame has room for a value that is never created.
    @inline(never) @_optimize(none)
    static func reserve(createsValue: Bool = false) async {
        guard createsValue else { return }
        var space: InlineArray<6_144, UInt64> = InlineArray(repeating: 0)
        await keep(&space)
    }

    @inline(never) @_optimize(none)
    private static func keep(_ value: inout some Any) async {}
}
