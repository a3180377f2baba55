// Products and distances of vectors, with the widest instructions that the processor has.
//
// Numbers are 32-bit floats; what is on the right may lie at any address. A *value* is a vector as clients send it: numbers
// with their highest byte first.
#pragma once
#include <stddef.h>
#include <stdint.h>

// The square of the distance between two vectors.
float martlet_squared_distance(const float *left, const void *right, size_t count);
float martlet_dot_product(const float *left, const void *right, size_t count);

// Writes the numbers of a value.
void martlet_numbers_of_value(float *numbers, const void *value, size_t count);

// The same of vectors whose numbers were rounded to 16 and 8 bits. The product of `count` and the largest numbers on both
// sides must be less than 2^31.
int32_t martlet_dot_product_of_bytes(const int16_t *left, const int8_t *right, size_t count);

// The same for `vector_count` vectors that lie one after the other on the right.
void martlet_dot_products_of_bytes(
    int32_t *products, const int16_t *left, const int8_t *right, size_t count, size_t vector_count);

// Writes what is on the left less what is on the right, rounded to steps of which `most` make the largest difference, and
// returns the step. Without a right side it is taken for zeros.
float martlet_steps_of_difference(int16_t *steps, const float *left, const float *right, size_t count, float most);

// What every processor can do, for tests that hold the fast ones against it.
float martlet_squared_distance_portable(const float *left, const void *right, size_t count);
float martlet_dot_product_portable(const float *left, const void *right, size_t count);
int32_t martlet_dot_product_of_bytes_portable(const int16_t *left, const int8_t *right, size_t count);
