/// All that a call learns from outside, besides its arguments.
package struct JavaCallContext: Sendable {
    let nowMilliseconds: Int64
    /// As wide as a UUID, so that random UUIDs collide no more often than in Java.
    let randomSeed: UInt128
    let limits: JavaLimits

    package init(nowMilliseconds: Int64 = 0, randomSeed: UInt128 = 0, limits: JavaLimits = JavaLimits()) {
        self.nowMilliseconds = nowMilliseconds
        self.randomSeed = randomSeed
        self.limits = limits
    }
}

/// What one call may use. A body cannot catch the failure.
package struct JavaLimits: Sendable {
    /// The length of a body and of a string constant, in UTF-16 code units.
    static let sourceLength: Int = 65_535
    /// The nesting of statements, parentheses and types in a body.
    static let syntaxDepth: Int = 64
    /// The height of an expression tree, which a chain such as `a + b + c` adds to.
    static let expressionDepth: Int = 200
    static let variableCount: Int = 512
    /// The steps of compiling a new body.
    package static let compilationStepCount: Int = 20_000_000
    /// The nesting of collections that are compared, hashed or printed.
    static let valueDepth: Int = 48

    /// A step is about one operator, or 10 ns of a library method.
    let stepCount: Int
    let byteCount: Int

    package init(stepCount: Int = 10_000_000, byteCount: Int = 64 << 20) {
        self.stepCount = stepCount
        self.byteCount = byteCount
    }
}
