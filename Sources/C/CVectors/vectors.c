#include "vectors.h"
#include <string.h>

// Sixteen bytes at a time are what SSE2 and NEON take; the compiler makes two instructions of each where there are wider
// ones. Four sums at once keep the processor from waiting for the last addition.
typedef float lane __attribute__((ext_vector_type(8)));

#define INLINE static inline __attribute__((always_inline))

INLINE float sum_of(const lane *sums) {
    lane all = (sums[0] + sums[1]) + (sums[2] + sums[3]);
    return ((all[0] + all[1]) + (all[2] + all[3])) + ((all[4] + all[5]) + (all[6] + all[7]));
}

INLINE float number_at(const uint8_t *numbers, size_t index) {
    float number;
    memcpy(&number, numbers + index * 4, 4);
    return number;
}

INLINE float squared_distance(const float *left, const uint8_t *right, size_t count) {
    lane sums[4] = {0};
    size_t index = 0;
    for (; index + 32 <= count; index += 32)
        for (int part = 0; part < 4; part++) {
            lane a, b;
            memcpy(&a, left + index + part * 8, sizeof a);
            memcpy(&b, right + (index + part * 8) * 4, sizeof b);
            a -= b;
            sums[part] += a * a;
        }
    float sum = sum_of(sums);
    for (; index < count; index++) {
        float difference = left[index] - number_at(right, index);
        sum += difference * difference;
    }
    return sum;
}

INLINE float dot_product(const float *left, const uint8_t *right, size_t count) {
    lane sums[4] = {0};
    size_t index = 0;
    for (; index + 32 <= count; index += 32)
        for (int part = 0; part < 4; part++) {
            lane a, b;
            memcpy(&a, left + index + part * 8, sizeof a);
            memcpy(&b, right + (index + part * 8) * 4, sizeof b);
            sums[part] += a * b;
        }
    float sum = sum_of(sums);
    for (; index < count; index++) sum += left[index] * number_at(right, index);
    return sum;
}

INLINE void numbers_of_value(float *numbers, const uint8_t *value, size_t count) {
    for (size_t index = 0; index < count; index++) {
        uint32_t bits;
        memcpy(&bits, value + index * 4, 4);
#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
        bits = __builtin_bswap32(bits);
#endif
        memcpy(numbers + index, &bits, 4);
    }
}

INLINE float steps_of_difference(int16_t *steps, const float *left, const float *right, size_t count, float most) {
    typedef int16_t narrow __attribute__((ext_vector_type(8)));
    lane largest = {0};
    size_t index = 0;
    for (; index + 8 <= count; index += 8) {
        lane a, b = {0};
        memcpy(&a, left + index, sizeof a);
        if (right) memcpy(&b, right + index, sizeof b);
        a -= b;
        a = a < 0 ? -a : a;
        largest = a > largest ? a : largest;
    }
    float most_seen = 0;
    for (int part = 0; part < 8; part++) most_seen = largest[part] > most_seen ? largest[part] : most_seen;
    for (size_t rest = index; rest < count; rest++) {
        float difference = left[rest] - (right ? right[rest] : 0);
        if (difference < 0) difference = -difference;
        if (difference > most_seen) most_seen = difference;
    }
    float inverse = most_seen > 0 ? most / most_seen : 0;
    for (index = 0; index + 8 <= count; index += 8) {
        lane a, b = {0};
        memcpy(&a, left + index, sizeof a);
        if (right) memcpy(&b, right + index, sizeof b);
        a = (a - b) * inverse;
        a = a < 0 ? a - 0.5f : a + 0.5f;
        narrow rounded = __builtin_convertvector(a, narrow);
        memcpy(steps + index, &rounded, sizeof rounded);
    }
    for (; index < count; index++) {
        float difference = (left[index] - (right ? right[index] : 0)) * inverse;
        steps[index] = (int16_t)(difference < 0 ? difference - 0.5f : difference + 0.5f);
    }
    return most_seen / most;
}

float martlet_squared_distance_portable(const float *left, const void *right, size_t count) {
    return squared_distance(left, right, count);
}

float martlet_dot_product_portable(const float *left, const void *right, size_t count) {
    return dot_product(left, right, count);
}

int32_t martlet_dot_product_of_bytes_portable(const int16_t *left, const int8_t *right, size_t count) {
    int32_t sum = 0;
    for (size_t index = 0; index < count; index++) sum += (int32_t)left[index] * right[index];
    return sum;
}

#if defined(__x86_64__)
#include <immintrin.h>

#define WIDE __attribute__((target("avx2,fma")))

WIDE static float squared_distance_wide(const float *left, const uint8_t *right, size_t count) {
    return squared_distance(left, right, count);
}

WIDE static float dot_product_wide(const float *left, const uint8_t *right, size_t count) {
    return dot_product(left, right, count);
}

WIDE static void numbers_of_value_wide(float *numbers, const uint8_t *value, size_t count) {
    numbers_of_value(numbers, value, count);
}

WIDE static int32_t dot_product_of_bytes_wide(const int16_t *left, const int8_t *right, size_t count) {
    __m256i first = _mm256_setzero_si256(), second = _mm256_setzero_si256();
    size_t index = 0;
    for (; index + 32 <= count; index += 32) {
        __m256i bytes = _mm256_loadu_si256((const __m256i *)(right + index));
        __m256i low = _mm256_cvtepi8_epi16(_mm256_castsi256_si128(bytes));
        __m256i high = _mm256_cvtepi8_epi16(_mm256_extracti128_si256(bytes, 1));
        first = _mm256_add_epi32(
            first, _mm256_madd_epi16(low, _mm256_loadu_si256((const __m256i *)(left + index))));
        second = _mm256_add_epi32(
            second, _mm256_madd_epi16(high, _mm256_loadu_si256((const __m256i *)(left + index + 16))));
    }
    int32_t parts[8], sum = 0;
    _mm256_storeu_si256((__m256i *)parts, _mm256_add_epi32(first, second));
    for (int part = 0; part < 8; part++) sum += parts[part];
    return sum + martlet_dot_product_of_bytes_portable(left + index, right + index, count - index);
}

// Eight vectors at a time share the loads of the left side, and one reduction of their sums.
WIDE static void dot_products_of_bytes_wide(
    int32_t *products, const int16_t *left, const int8_t *right, size_t count, size_t vector_count) {
    size_t first = 0, whole = count / 16 * 16;
    for (; first + 8 <= vector_count; first += 8) {
        const int8_t *vectors = right + first * count;
        __m256i sums[8] = {0};
        for (size_t index = 0; index < whole; index += 16) {
            __m256i own = _mm256_loadu_si256((const __m256i *)(left + index));
            __builtin_prefetch(vectors + 16 * count + 8 * index);
            __builtin_prefetch(vectors + 16 * count + 8 * index + 64);
#pragma clang loop unroll(full)
            for (int vector = 0; vector < 8; vector++) {
                __m128i bytes = _mm_loadu_si128((const __m128i *)(vectors + vector * count + index));
                sums[vector] = _mm256_add_epi32(sums[vector], _mm256_madd_epi16(_mm256_cvtepi8_epi16(bytes), own));
            }
        }
        __m256i low = _mm256_hadd_epi32(_mm256_hadd_epi32(sums[0], sums[1]), _mm256_hadd_epi32(sums[2], sums[3]));
        __m256i high = _mm256_hadd_epi32(_mm256_hadd_epi32(sums[4], sums[5]), _mm256_hadd_epi32(sums[6], sums[7]));
        __m256i all =
            _mm256_add_epi32(_mm256_permute2x128_si256(low, high, 0x20), _mm256_permute2x128_si256(low, high, 0x31));
        _mm256_storeu_si256((__m256i *)(products + first), all);
        for (size_t vector = 0; whole < count && vector < 8; vector++)
            products[first + vector] +=
                martlet_dot_product_of_bytes_portable(left + whole, vectors + vector * count + whole, count - whole);
    }
    for (; first < vector_count; first++) products[first] = dot_product_of_bytes_wide(left, right + first * count, count);
}

WIDE static float steps_of_difference_wide(
    int16_t *steps, const float *left, const float *right, size_t count, float most) {
    return steps_of_difference(steps, left, right, count, most);
}

static int is_wide(void) { return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma"); }

float martlet_squared_distance(const float *left, const void *right, size_t count) {
    return is_wide() ? squared_distance_wide(left, right, count) : squared_distance(left, right, count);
}

float martlet_dot_product(const float *left, const void *right, size_t count) {
    return is_wide() ? dot_product_wide(left, right, count) : dot_product(left, right, count);
}

void martlet_numbers_of_value(float *numbers, const void *value, size_t count) {
    if (is_wide()) numbers_of_value_wide(numbers, value, count);
    else numbers_of_value(numbers, value, count);
}

float martlet_steps_of_difference(int16_t *steps, const float *left, const float *right, size_t count, float most) {
    if (is_wide()) return steps_of_difference_wide(steps, left, right, count, most);
    return steps_of_difference(steps, left, right, count, most);
}

int32_t martlet_dot_product_of_bytes(const int16_t *left, const int8_t *right, size_t count) {
    if (is_wide()) return dot_product_of_bytes_wide(left, right, count);
    return martlet_dot_product_of_bytes_portable(left, right, count);
}
#else
float martlet_squared_distance(const float *left, const void *right, size_t count) {
    return squared_distance(left, right, count);
}

float martlet_dot_product(const float *left, const void *right, size_t count) {
    return dot_product(left, right, count);
}

void martlet_numbers_of_value(float *numbers, const void *value, size_t count) {
    numbers_of_value(numbers, value, count);
}

float martlet_steps_of_difference(int16_t *steps, const float *left, const float *right, size_t count, float most) {
    return steps_of_difference(steps, left, right, count, most);
}

int32_t martlet_dot_product_of_bytes(const int16_t *left, const int8_t *right, size_t count) {
    return martlet_dot_product_of_bytes_portable(left, right, count);
}
#endif

void martlet_dot_products_of_bytes(
    int32_t *products, const int16_t *left, const int8_t *right, size_t count, size_t vector_count) {
#if defined(__x86_64__)
    if (is_wide()) return dot_products_of_bytes_wide(products, left, right, count, vector_count);
#endif
    for (size_t vector = 0; vector < vector_count; vector++)
        products[vector] = martlet_dot_product_of_bytes_portable(left, right + vector * count, count);
}
