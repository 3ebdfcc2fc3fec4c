#include "support.h"

#ifdef __linux__
#include <linux/filter.h>
#include <netinet/tcp.h>

typedef union { struct sockaddr_in6 v6; struct sockaddr_in v4; struct sockaddr any; } endpoint;

static endpoint endpoint_of(const raw_ip *ip) {
  endpoint result = {.v6.sin6_family = (sa_family_t)ip->family};
  memcpy(ip->family == AF_INET ? (void *)&result.v4.sin_addr : (void *)&result.v6.sin6_addr, ip->bytes, (size_t)ip->size);
  return result;
}

static uint32_t sum(const uint8_t *bytes, int count) {
  uint32_t total = 0;
  for (int index = 0; index < count; index += 2) total += (uint32_t)(bytes[index] << 8 | bytes[index + 1]);
  return total;
}

int apus_tickle(apus_ip ip, const apus_connection *connections, long count) {
  const raw_ip own = raw(ip);
  const endpoint source = endpoint_of(&own);
  const int fd = socket(own.family, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_TCP), room = 64 << 20;
  if (fd < 0) return errno;
  // A raw socket would queue a copy of each reply.
  const struct sock_fprog nothing = {1, &(struct sock_filter)BPF_STMT(BPF_RET | BPF_K, 0)};
  setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &nothing, sizeof nothing);
  // The packets for lost clients wait for ARP, and must leave room for the others.
  if (setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &room, sizeof room) < 0) setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &room, sizeof room);
  if (bind(fd, &source.any, sizeof source) < 0) return closing(fd, errno);
  int error = 0;
  for (long index = 0; index < count; index++) {
    const raw_ip client = raw(connections[index].client);
    if (client.family != own.family) continue;
    const endpoint target = endpoint_of(&client);
    struct tcphdr segment = {.th_off = sizeof segment / 4, .th_flags = TH_ACK, .th_win = htons(1024)};
    segment.th_sport = htons(connections[index].listener_port);
    segment.th_dport = htons(connections[index].client_port);
    uint32_t total = sum(own.bytes, own.size) + sum(client.bytes, client.size) + IPPROTO_TCP + sizeof segment;
    total += sum((const uint8_t *)&segment, sizeof segment);
    while (total >> 16) total = (total & 0xFFFF) + (total >> 16);
    segment.th_sum = htons((uint16_t)~total);
    if (sendto(fd, &segment, sizeof segment, 0, &target.any, sizeof target) < 0) error = errno;
    // A longer burst overflows the queues on the way.
    if (index % 128 == 127) poll(NULL, 0, 1);
  }
  return closing(fd, error);
}
#else
int apus_tickle(apus_ip ip, const apus_connection *connections, long count) { return ENOSYS; }
#endif
