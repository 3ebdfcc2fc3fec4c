#pragma once

#define _GNU_SOURCE
#include "CAddresses.h"

#include <errno.h>

#ifdef __linux__
#include <endian.h>
#include <net/if.h>
#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

/// In network byte order.
typedef struct { int family, size; uint8_t bytes[16]; } raw_ip;

static inline raw_ip raw(apus_ip ip) {
  const bool is_v4 = ip.high == 0 && ip.low >> 32 == 0xFFFF;
  const uint64_t words[2] = {htobe64(ip.high), htobe64(ip.low)};
  raw_ip result = {is_v4 ? AF_INET : AF_INET6, is_v4 ? 4 : 16, {0}};
  memcpy(result.bytes, (const uint8_t *)words + 16 - result.size, (size_t)result.size);
  return result;
}

static inline int closing(int fd, int result) {
  close(fd);
  return result;
}

static inline int64_t now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}
#endif
