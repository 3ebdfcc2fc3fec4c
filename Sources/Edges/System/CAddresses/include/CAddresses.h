#pragma once

#include <stdbool.h>
#include <stdint.h>

// The Linux calls behind floating addresses. Unless noted, each returns 0 or an error number, which is ENOSYS on other systems.

/// In host byte order. An IPv4 address is mapped.
typedef struct { uint64_t high, low; } apus_ip;

typedef struct { apus_ip client; uint16_t client_port, listener_port; } apus_connection;

typedef struct {
  /// The interface with a fixed address in the subnet, or 0.
  int interface;
  char name[16];
  /// The address itself is one of the host's fixed addresses.
  bool is_fixed;
} apus_subnet;

/// The name of the first capability that the process lacks, or NULL.
const char *apus_missing_capability(void);

int apus_find_subnet(apus_ip ip, int prefix_length, apus_subnet *subnet);

/// Adds or renews the address, or removes it if `seconds` is 0. It gets no route, and the host's own connections do not use it.
int apus_set_address(int interface, apus_ip ip, uint32_t seconds);

/// Sends an ARP announcement or a neighbour advertisement.
int apus_announce(int interface, apus_ip ip);

/// EADDRINUSE if another host responds for the address within 0.3 s.
int apus_probe(int interface, apus_ip ip);

/// Sends each client an ACK with a wrong sequence number. Its reply has the right one, and this host's kernel resets the connection.
int apus_tickle(apus_ip ip, const apus_connection *connections, long count);

/// Runs a program without the ambient capabilities, and keeps the start of its output as a string. `status` is its exit code, or 128 plus
/// a signal. After the timeout, it kills the program's process group and returns ETIMEDOUT.
int apus_run(const char *path, const char *first, const char *second, int64_t timeout_ms, int *status, char *output, long output_size);
