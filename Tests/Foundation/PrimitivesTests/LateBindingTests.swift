import Primitives
import Testing

@Suite struct LateBindingTests {
    @Test(arguments: [7, nil]) func returnsWhatWasBoundEvenIfThatIsNil(value: Int?) {
        var binding: LateBinding<Int?> = LateBinding()
        binding.bind(value)
        #expect(binding.value == value)
    }
}
