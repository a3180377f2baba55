#include "curl_loader.h"

#include <dlfcn.h>
#include <errno.h>

_Static_assert(sizeof(long) == sizeof(int64_t), "options of type curl_off_t are passed as long");

typedef int (*set_option)(void *handle, int option, ...);

#define FIND(function) (curl->function = dlsym(library, "curl_" #function))

int martlet_curl_load(const char *name, martlet_curl *curl) {
    const long global_default = 3;  // CURL_GLOBAL_DEFAULT
    void *library = dlopen(name, RTLD_NOW | RTLD_LOCAL);
    if (!library) return -ELIBACC;
    int (*global_init)(long) = dlsym(library, "curl_global_init");
    int is_complete = global_init && FIND(easy_init) && FIND(easy_reset) && FIND(easy_cleanup) && FIND(easy_perform) &&
                      FIND(easy_strerror) && FIND(slist_append) && FIND(slist_free_all) && FIND(easy_setopt);
    return is_complete && global_init(global_default) == 0 ? 0 : -ELIBBAD;
}

int martlet_curl_set_number(martlet_curl curl, void *handle, int option, long value) {
    return ((set_option)curl.easy_setopt)(handle, option, value);
}

int martlet_curl_set_pointer(martlet_curl curl, void *handle, int option, const void *value) {
    return ((set_option)curl.easy_setopt)(handle, option, value);
}

int martlet_curl_set_receiver(martlet_curl curl, void *handle, int option, martlet_curl_receiver value) {
    return ((set_option)curl.easy_setopt)(handle, option, value);
}

int martlet_curl_set_progress(martlet_curl curl, void *handle, int option, martlet_curl_progress value) {
    return ((set_option)curl.easy_setopt)(handle, option, value);
}
