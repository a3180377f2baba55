#include "kafka_loader.h"

#include <dlfcn.h>
#include <errno.h>

#define FIND(function) (kafka->function = dlsym(library, "rd_kafka_" #function))

int martlet_kafka_load(const char *name, martlet_kafka *kafka) {
    void *library = dlopen(name, RTLD_NOW | RTLD_LOCAL);
    if (!library) return -ELIBACC;
    // OpenSSL's exit handler would free what librdkafka's threads are still using.
    const uint64_t no_exit_handler = 0x80000;  // OPENSSL_INIT_NO_ATEXIT
    int (*init_crypto)(uint64_t, const void *) = dlsym(library, "OPENSSL_init_crypto");
    if (init_crypto) init_crypto(no_exit_handler, NULL);
    int is_complete = FIND(conf_new) && FIND(conf_destroy) && FIND(conf_set) && FIND(conf_set_opaque) &&
                      FIND(conf_set_dr_msg_cb) && FIND(conf_set_default_topic_conf) && FIND(topic_conf_new) &&
                      FIND(topic_conf_set_partitioner_cb) && FIND(msg_partitioner_murmur2) && FIND(new) && FIND(topic_new) &&
                      FIND(metadata) && FIND(metadata_destroy) && FIND(produce) && FIND(poll) && FIND(last_error) &&
                      FIND(err2str);
    return is_complete ? 0 : -ELIBBAD;
}
