// The part of librdkafka's stable ABI (librdkafka.so.1) that KafkaHost uses. Building needs neither the library nor its headers.
#ifndef MARTLET_KAFKA_LOADER_H
#define MARTLET_KAFKA_LOADER_H

#include <stddef.h>
#include <stdint.h>

// The first member of rd_kafka_message_t.
typedef struct {
    int error;
} martlet_kafka_message;

typedef void (*martlet_kafka_report)(void *client, const martlet_kafka_message *message, void *context);
typedef int32_t (*martlet_kafka_partitioner)(const void *topic, const void *key, size_t key_size, int32_t partition_count,
                                             void *topic_context, void *message_context);

typedef struct {
    void *(*conf_new)(void);
    void (*conf_destroy)(void *conf);
    int (*conf_set)(void *conf, const char *name, const char *value, char *error, size_t error_size);
    void (*conf_set_opaque)(void *conf, void *context);
    void (*conf_set_dr_msg_cb)(void *conf, martlet_kafka_report report);
    void (*conf_set_default_topic_conf)(void *conf, void *topic_conf);
    void *(*topic_conf_new)(void);
    void (*topic_conf_set_partitioner_cb)(void *topic_conf, martlet_kafka_partitioner partitioner);
    martlet_kafka_partitioner msg_partitioner_murmur2;
    void *(*new)(int type, void *conf, char *error, size_t error_size);
    void *(*topic_new)(void *client, const char *name, void *topic_conf);
    int (*metadata)(void *client, int all_topics, void *topic, const void **metadata, int milliseconds);
    void (*metadata_destroy)(const void *metadata);
    int (*produce)(void *topic, int32_t partition, int flags, const char *value, size_t value_size, const char *key,
                   size_t key_size, void *message_context);
    int (*poll)(void *client, int milliseconds);
    int (*last_error)(void);
    const char *(*err2str)(int code);
} martlet_kafka;

// Loads the library, which stays loaded. Returns 0, -ELIBACC if it cannot be loaded, or -ELIBBAD.
int martlet_kafka_load(const char *name, martlet_kafka *kafka);

#endif
