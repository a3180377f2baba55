// The part of libcurl's stable ABI (libcurl.so.4) that S3Host uses. Building needs neither the library nor its headers.
#ifndef MARTLET_CURL_LOADER_H
#define MARTLET_CURL_LOADER_H

#include <stddef.h>
#include <stdint.h>

typedef struct {
    void *(*easy_init)(void);
    void (*easy_reset)(void *handle);
    void (*easy_cleanup)(void *handle);
    int (*easy_perform)(void *handle);
    const char *(*easy_strerror)(int code);
    void *(*slist_append)(void *list, const char *text);
    void (*slist_free_all)(void *list);
    // Variadic, so Swift calls it through the functions below.
    void *easy_setopt;
} martlet_curl;

typedef size_t (*martlet_curl_receiver)(const uint8_t *bytes, size_t one, size_t count, void *context);
typedef int (*martlet_curl_progress)(void *context, int64_t to_receive, int64_t received, int64_t to_send, int64_t sent);

// Loads and initialises the library, which stays loaded. Returns 0, -ELIBACC if it cannot be loaded, or -ELIBBAD.
int martlet_curl_load(const char *name, martlet_curl *curl);

// Each returns a CURLcode.
int martlet_curl_set_number(martlet_curl curl, void *handle, int option, long value);
int martlet_curl_set_pointer(martlet_curl curl, void *handle, int option, const void *value);
int martlet_curl_set_receiver(martlet_curl curl, void *handle, int option, martlet_curl_receiver value);
int martlet_curl_set_progress(martlet_curl curl, void *handle, int option, martlet_curl_progress value);

#endif
