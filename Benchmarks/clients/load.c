// Runs librdkafka producers and consumers, each on its own thread. hosts.py describes the commands.
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "rdkafka.h"

enum { CLIENTS_MAX = 32, PAYLOADS_MAX = 16384, POLL_MS = 100 };

struct client {
    _Alignas(64) atomic_long records;
    pthread_t thread;
    rd_kafka_t *handle;
    char topic[256];
    int transaction_records;
};

static char payloads[PAYLOADS_MAX][RECORD_BYTES + 1];
static size_t payload_count;
static atomic_bool is_stopping;

static _Noreturn void fail(const char *reason) {
    fprintf(stderr, "%s\n", reason);
    _Exit(1);
}

static void check(int code) {
    if (code) fail(rd_kafka_err2str(code));
}

static void check_transaction(const rd_kafka_error_t *error) {
    if (error) fail(rd_kafka_error_string(error));
}

static void on_delivery(rd_kafka_t *handle, const rd_kafka_message_t *message, void *opaque) {
    (void)handle;
    struct client *client = opaque;
    check(message->err);
    if (!client->transaction_records) client->records++;
}

static void send_records(rd_kafka_t *handle, rd_kafka_topic_t *topic, size_t *next, int count) {
    for (int sent = 0; sent < count; sent++) {
        char *value = payloads[(*next)++ % payload_count];
        while (rd_kafka_produce(topic, RD_KAFKA_PARTITION_UA, 0, value, RECORD_BYTES, NULL, 0, NULL)) {
            if (rd_kafka_last_error() != RD_KAFKA_RESP_ERR__QUEUE_FULL) check(rd_kafka_last_error());
            rd_kafka_poll(handle, POLL_MS);
        }
    }
}

static void *produce(void *opaque) {
    struct client *client = opaque;
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client->handle, client->topic, NULL);
    if (!topic) check(rd_kafka_last_error());
    if (client->transaction_records) check_transaction(rd_kafka_init_transactions(client->handle, -1));
    size_t next = 0;
    while (!is_stopping) {
        if (client->transaction_records) {
            check_transaction(rd_kafka_begin_transaction(client->handle));
            send_records(client->handle, topic, &next, client->transaction_records);
            check_transaction(rd_kafka_commit_transaction(client->handle, -1));
            client->records += client->transaction_records;
        } else {
            send_records(client->handle, topic, &next, 100);
            rd_kafka_poll(client->handle, 0);
        }
    }
    rd_kafka_topic_destroy(topic);
    rd_kafka_destroy(client->handle);
    return NULL;
}

static void *consume(void *opaque) {
    struct client *client = opaque;
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_topic_partition_list_add(topics, client->topic, RD_KAFKA_PARTITION_UA);
    check(rd_kafka_poll_set_consumer(client->handle));
    check(rd_kafka_subscribe(client->handle, topics));
    rd_kafka_topic_partition_list_destroy(topics);
    while (!is_stopping) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(client->handle, POLL_MS);
        if (!message) continue;
        check(message->err);
        client->records++;
        rd_kafka_message_destroy(message);
    }
    rd_kafka_consumer_close(client->handle);
    rd_kafka_destroy(client->handle);
    return NULL;
}

static void start(struct client *client, char *line) {
    char role[16], error[512];
    int length;
    if (sscanf(line, "%15s %255s %d %n", role, client->topic, &client->transaction_records, &length) != 3) fail("malformed command");
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    for (char *rest = line + length; rest;) {
        char *value = strsep(&rest, "\t");
        const char *name = strsep(&value, "=");
        if (rd_kafka_conf_set(conf, name, value, error, sizeof error)) fail(error);
    }
    int is_producer = !strcmp(role, "produce");
    rd_kafka_conf_set_opaque(conf, client);
    if (is_producer) rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    client->records = 0;
    client->handle = rd_kafka_new(is_producer ? RD_KAFKA_PRODUCER : RD_KAFKA_CONSUMER, conf, error, sizeof error);
    if (!client->handle) fail(error);
    if (pthread_create(&client->thread, NULL, is_producer ? produce : consume, client)) fail("cannot start a thread");
}

int main(int argc, char **argv) {
    FILE *file = argc == 2 ? fopen(argv[1], "r") : NULL;
    if (!file) fail("usage: load PAYLOAD_FILE");
    payload_count = fread(payloads, sizeof payloads[0], PAYLOADS_MAX, file);
    fclose(file);
    if (!payload_count) fail("the payload file is empty");

    static struct client clients[CLIENTS_MAX];
    int count = 0;
    char line[8192];
    while (fgets(line, sizeof line, stdin)) {
        line[strcspn(line, "\n")] = 0;
        if (!strcmp(line, "stop")) {
            is_stopping = 1;
            while (count) pthread_join(clients[--count].thread, NULL);
            is_stopping = 0;
        } else if (strcmp(line, "count")) {
            if (count == CLIENTS_MAX) fail("too many clients");
            start(&clients[count++], line);
        }
        for (int index = 0; index < count; index++) printf("%ld ", atomic_load(&clients[index].records));
        puts("");
        fflush(stdout);
    }
    _Exit(0);
}
