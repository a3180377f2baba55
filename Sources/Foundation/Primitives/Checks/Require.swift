/// Stops the process if an internal invariant is violated, because continuing could spread wrong data.
///
/// Also active in release builds. Use it only for states that no input can cause; invalid input throws instead.
@inlinable
@inline(__always)
public func require(
    _ rule: @autoclosure () -> Bool, _ text: @autoclosure () -> String, file: StaticString = #fileID, line: UInt = #line
) {
    if !rule() { invariantViolated(text(), file: file, line: line) }
}

/// Runs a whole-structure check in debug builds and in the simulator only.
@inlinable
@inline(__always)
public func expensively(_ check: () -> Void) {
    #if EXPENSIVE_CHECKS
    check()
    #endif
}

/// Asserts an invariant in debug builds and in the simulator only. Unlike `require`, it may depend on what peers and disks
/// have supplied, because these never stop a node that is in service.
@inlinable
@inline(__always)
package func invariant(
    _ rule: @autoclosure () -> Bool, _ text: @autoclosure () -> String, file: StaticString = #fileID, line: UInt = #line
) {
    #if EXPENSIVE_CHECKS
    if !rule() { invariantViolated(text(), file: file, line: line) }
    #endif
}

@inline(never)
@usableFromInline
func invariantViolated(_ text: String, file: StaticString, line: UInt) -> Never {
    fatalError("broken rule: \(text)", file: file, line: line)
}
