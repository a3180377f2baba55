#include "checksums.h"
#include <string.h>

// Slicing-by-eight tables, filled on first use. Two threads that fill them at once write the same values.
static uint32_t castagnoli[8][256];
static uint32_t ieee[8][256];
static int filled;

static void fill(uint32_t table[8][256], uint32_t polynomial) {
    for (uint32_t index = 0; index < 256; index++) {
        uint32_t value = index;
        for (int bit = 0; bit < 8; bit++) value = (value >> 1) ^ ((value & 1) ? polynomial : 0);
        table[0][index] = value;
    }
    for (int slice = 1; slice < 8; slice++)
        for (int index = 0; index < 256; index++)
            table[slice][index] = (table[slice - 1][index] >> 8) ^ table[0][table[slice - 1][index] & 0xff];
}

static void fill_tables(void) {
    if (__atomic_load_n(&filled, __ATOMIC_ACQUIRE)) return;
    fill(castagnoli, 0x82f63b78u);
    fill(ieee, 0xedb88320u);
    __atomic_store_n(&filled, 1, __ATOMIC_RELEASE);
}

static uint32_t sliced(uint32_t table[8][256], uint32_t state, const uint8_t *at, size_t count) {
    while (count >= 8) {
        uint32_t low, high;
        memcpy(&low, at, 4);
        memcpy(&high, at + 4, 4);
        low ^= state;
        state = table[7][low & 0xff] ^ table[6][(low >> 8) & 0xff] ^ table[5][(low >> 16) & 0xff] ^ table[4][low >> 24]
            ^ table[3][high & 0xff] ^ table[2][(high >> 8) & 0xff] ^ table[1][(high >> 16) & 0xff] ^ table[0][high >> 24];
        at += 8;
        count -= 8;
    }
    while (count--) state = (state >> 8) ^ table[0][(state ^ *at++) & 0xff];
    return state;
}

uint32_t martlet_crc32c_portable(uint32_t seed, const void *bytes, size_t count) {
    fill_tables();
    return ~sliced(castagnoli, ~seed, bytes, count);
}

uint32_t martlet_crc32_portable(uint32_t seed, const void *bytes, size_t count) {
    fill_tables();
    return ~sliced(ieee, ~seed, bytes, count);
}

#if defined(__x86_64__)
#include <immintrin.h>

static inline uint64_t word_at(const uint8_t *at) {
    uint64_t word;
    memcpy(&word, at, 8);
    return word;
}

__attribute__((target("sse4.2"))) static uint32_t crc32c_hardware(uint32_t state, const uint8_t *at, size_t count) {
    uint64_t wide = state;
#define WORDS(n) \
    _Pragma("unroll") for (int step = 0; step < n; step++, at += 8) wide = _mm_crc32_u64(wide, word_at(at))
#pragma nounroll
    for (size_t lines = count / 64; lines > 0; lines--) WORDS(8);
    if (count & 32) WORDS(4);
    if (count & 16) WORDS(2);
    if (count & 8) WORDS(1);
#undef WORDS
    state = (uint32_t)wide;
    if (count & 4) {
        uint32_t half;
        memcpy(&half, at, 4);
        state = _mm_crc32_u32(state, half);
        at += 4;
    }
    if (count & 2) state = _mm_crc32_u8(_mm_crc32_u8(state, at[0]), at[1]), at += 2;
    return count & 1 ? _mm_crc32_u8(state, *at) : state;
}

// The instruction takes three cycles and can begin in each, so three runs of 128 bytes go side by side. The first two are then
// moved to the end of the third: multiplied by x^(8n - 33) mod P, for the n bytes behind them.
__attribute__((target("sse4.2,pclmul"))) static uint32_t crc32c_interleaved(uint32_t state, const uint8_t *at, size_t count) {
    const __m128i distances = _mm_set_epi64x(0x0d3b6092, 0xb9e02b86);
    for (; count >= 384; at += 384, count -= 384) {
        uint64_t runs[3] = {state, 0, 0};
#pragma unroll
        for (int step = 0; step < 48; step++) {
            runs[step % 3] = _mm_crc32_u64(runs[step % 3], word_at(at + step % 3 * 128 + step / 3 * 8));
        }
        const __m128i two = _mm_set_epi64x((long long)runs[1], (long long)runs[0]);
        const __m128i moved = _mm_xor_si128(_mm_clmulepi64_si128(two, distances, 0x00), _mm_clmulepi64_si128(two, distances, 0x11));
        state = (uint32_t)(runs[2] ^ _mm_crc32_u64(0, (uint64_t)_mm_cvtsi128_si64(moved)));
    }
    return crc32c_hardware(state, at, count);
}

// Folding by carry-less multiplication: V. Gopal and others, "Fast CRC Computation for Generic Polynomials Using
// PCLMULQDQ Instruction", Intel 2009; the constants are x^k mod P for the reflected IEEE polynomial, from its table.
// For 16 bytes and more.
__attribute__((target("pclmul,sse4.1"), always_inline)) static inline uint32_t fold(uint32_t state, const uint8_t *at, size_t count) {
    const __m128i fold64 = _mm_set_epi64x(0x1c6e41596, 0x154442bd4);
    const __m128i fold16 = _mm_set_epi64x(0x0ccaa009e, 0x1751997d0);
    const uint8_t *end = at + count;
#define LOAD(from) _mm_loadu_si128((const __m128i *)(from))
#define FOLD(into, with, next) \
    into = _mm_xor_si128(_mm_xor_si128(_mm_clmulepi64_si128(into, with, 0x00), _mm_clmulepi64_si128(into, with, 0x11)), next)
    __m128i a = _mm_xor_si128(LOAD(at), _mm_cvtsi32_si128((int)state));
    at += 16;
    if (count >= 64) {
        __m128i b = LOAD(at), c = LOAD(at + 16), d = LOAD(at + 32);
#define FOLD_LINE(from) \
    FOLD(a, fold64, LOAD(from)), FOLD(b, fold64, LOAD(from + 16)), FOLD(c, fold64, LOAD(from + 32)), FOLD(d, fold64, LOAD(from + 48))
        for (at += 48; end - at >= 512; at += 512) {
#pragma unroll
            for (int line = 0; line < 512; line += 64) FOLD_LINE(at + line);
        }
        for (; at <= end - 64; at += 64) FOLD_LINE(at);
#undef FOLD_LINE
        FOLD(a, fold16, b);
        FOLD(a, fold16, c);
        FOLD(a, fold16, d);
    }
    for (; at <= end - 16; at += 16) FOLD(a, fold16, LOAD(at));
    if (at < end) {
        // As many bytes as are left leave at the front, and are folded onto the rest of the 16 with the last ones behind it.
        const __m128i places = _mm_setr_epi8(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
        const __m128i front = _mm_add_epi8(places, _mm_set1_epi8((char)(end - at - 16)));
        const __m128i kept = _mm_shuffle_epi8(a, _mm_and_si128(front, _mm_set1_epi8(15)));
        a = _mm_shuffle_epi8(a, front);
        FOLD(a, fold16, _mm_blendv_epi8(LOAD(end - 16), kept, front));
    }
#undef FOLD
#undef LOAD
    // From 128 bits to 64, and by Barrett's reduction to 32.
    const __m128i low = _mm_setr_epi32(-1, 0, 0, 0), barrett = _mm_set_epi64x(0x1f7011641, 0x1db710641);
    a = _mm_xor_si128(_mm_srli_si128(a, 8), _mm_clmulepi64_si128(a, fold16, 0x10));
    a = _mm_xor_si128(_mm_srli_si128(a, 4), _mm_clmulepi64_si128(_mm_and_si128(a, low), _mm_set_epi64x(0, 0x163cd6124), 0x00));
    const __m128i quotient = _mm_and_si128(_mm_clmulepi64_si128(_mm_and_si128(a, low), barrett, 0x10), low);
    return (uint32_t)_mm_extract_epi32(_mm_xor_si128(a, _mm_clmulepi64_si128(quotient, barrett, 0x00)), 1);
}

__attribute__((target("pclmul,sse4.1"))) static uint32_t crc32_folded(uint32_t state, const uint8_t *at, size_t count) {
    return fold(state, at, count);
}

// Instructions with three operands need no copies of registers.
__attribute__((target("pclmul,avx"))) static uint32_t crc32_folded_avx(uint32_t state, const uint8_t *at, size_t count) {
    return fold(state, at, count);
}

uint32_t martlet_crc32c(uint32_t seed, const void *bytes, size_t count) {
    if (!__builtin_cpu_supports("sse4.2")) return martlet_crc32c_portable(seed, bytes, count);
    if (count >= 384 && __builtin_cpu_supports("pclmul")) return ~crc32c_interleaved(~seed, bytes, count);
    return ~crc32c_hardware(~seed, bytes, count);
}

uint32_t martlet_crc32(uint32_t seed, const void *bytes, size_t count) {
    if (count < 16 || !__builtin_cpu_supports("pclmul")) return martlet_crc32_portable(seed, bytes, count);
    return ~(__builtin_cpu_supports("avx") ? crc32_folded_avx(~seed, bytes, count) : crc32_folded(~seed, bytes, count));
}
#elif defined(__aarch64__) && defined(__linux__)
#include <arm_acle.h>
#include <sys/auxv.h>

__attribute__((target("crc"))) static uint32_t crc32c_hardware(uint32_t seed, const void *bytes, size_t count) {
    const uint8_t *at = bytes;
    uint32_t state = ~seed;
    for (; count >= 8; at += 8, count -= 8) {
        uint64_t word;
        memcpy(&word, at, 8);
        state = __crc32cd(state, word);
    }
    while (count--) state = __crc32cb(state, *at++);
    return ~state;
}

__attribute__((target("crc"))) static uint32_t crc32_hardware(uint32_t seed, const void *bytes, size_t count) {
    const uint8_t *at = bytes;
    uint32_t state = ~seed;
    for (; count >= 8; at += 8, count -= 8) {
        uint64_t word;
        memcpy(&word, at, 8);
        state = __crc32d(state, word);
    }
    while (count--) state = __crc32b(state, *at++);
    return ~state;
}

// The instructions are optional in ARMv8.0.
static inline int has_crc(void) { return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }

uint32_t martlet_crc32c(uint32_t seed, const void *bytes, size_t count) {
    return has_crc() ? crc32c_hardware(seed, bytes, count) : martlet_crc32c_portable(seed, bytes, count);
}

uint32_t martlet_crc32(uint32_t seed, const void *bytes, size_t count) {
    return has_crc() ? crc32_hardware(seed, bytes, count) : martlet_crc32_portable(seed, bytes, count);
}
#else
uint32_t martlet_crc32c(uint32_t seed, const void *bytes, size_t count) {
    return martlet_crc32c_portable(seed, bytes, count);
}

uint32_t martlet_crc32(uint32_t seed, const void *bytes, size_t count) {
    return martlet_crc32_portable(seed, bytes, count);
}
#endif
