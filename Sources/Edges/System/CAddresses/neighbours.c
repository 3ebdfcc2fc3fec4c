#include "support.h"

#ifdef __linux__
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>
#include <sys/ioctl.h>

/// A neighbour solicitation or advertisement with its link-layer address (RFC 4861).
typedef struct { uint8_t type, code, checksum[2], flags[4], target[16], option, option_length, mac[ETH_ALEN]; } discovery;

/// An announcement or a probe (RFC 5227).
static int send_arp(int fd, int interface, const raw_ip *ip, const void *mac, bool is_probe) {
  struct sockaddr_ll all = {.sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ARP), .sll_ifindex = interface, .sll_halen = ETH_ALEN};
  struct ether_arp packet = {.ea_hdr = {htons(ARPHRD_ETHER), htons(ETH_P_IP), ETH_ALEN, 4, htons(ARPOP_REQUEST)}};
  memset(all.sll_addr, 0xFF, ETH_ALEN);
  memcpy(packet.arp_sha, mac, ETH_ALEN);
  memcpy(packet.arp_tpa, ip->bytes, 4);
  if (!is_probe) memcpy(packet.arp_spa, ip->bytes, 4);
  if (is_probe && bind(fd, (struct sockaddr *)&all, sizeof all) < 0) return errno;
  return sendto(fd, &packet, sizeof packet, 0, (struct sockaddr *)&all, sizeof all) < 0 ? errno : 0;
}

static int send_discovery(int fd, int interface, const raw_ip *ip, const void *mac, bool is_probe) {
  const int hops = 255, loops = 0;
  const uint8_t overrides = 0x20;
  struct sockaddr_in6 group = {.sin6_family = AF_INET6, .sin6_addr.s6_addr = {0xFF, 2, [15] = 1}, .sin6_scope_id = (uint32_t)interface};
  discovery packet = {.type = ND_NEIGHBOR_ADVERT, .flags = {overrides}, .option = ND_OPT_TARGET_LINKADDR, .option_length = 1};
  if (is_probe) {
    packet = (discovery){.type = ND_NEIGHBOR_SOLICIT, .option = ND_OPT_SOURCE_LINKADDR, .option_length = 1};
    memcpy(group.sin6_addr.s6_addr + 11, (uint8_t[]){1, 0xFF, ip->bytes[13], ip->bytes[14], ip->bytes[15]}, 5);
  }
  memcpy(packet.target, ip->bytes, 16);
  memcpy(packet.mac, mac, ETH_ALEN);
  if (setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof hops) < 0) return errno;
  if (setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, &loops, sizeof loops) < 0) return errno;
  return sendto(fd, &packet, sizeof packet, 0, (struct sockaddr *)&group, sizeof group) < 0 ? errno : 0;
}

static bool is_answered(int fd, const raw_ip *ip, const void *mac) {
  for (const int64_t end = now_ms() + 100; now_ms() < end;) {
    union { discovery v6; struct ether_arp v4; } reply = {0};
    if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 10) <= 0 || recv(fd, &reply, sizeof reply, 0) < 0) continue;
    const bool is_v4 = ip->family == AF_INET;
    if (!is_v4 && reply.v6.type != ND_NEIGHBOR_ADVERT) continue;
    if (memcmp(is_v4 ? reply.v4.arp_spa : reply.v6.target, ip->bytes, (size_t)ip->size) != 0) continue;
    if (memcmp(is_v4 ? reply.v4.arp_sha : reply.v6.mac, mac, ETH_ALEN) != 0) return true;
  }
  return false;
}

static int broadcast(int interface, apus_ip address, bool is_probe) {
  const raw_ip ip = raw(address);
  const int flags = SOCK_CLOEXEC | SOCK_NONBLOCK;
  const int fd = ip.family == AF_INET ? socket(AF_PACKET, SOCK_DGRAM | flags, 0) : socket(AF_INET6, SOCK_RAW | flags, IPPROTO_ICMPV6);
  if (fd < 0) return errno;
  struct ifreq device = {0};
  if (!if_indextoname((unsigned)interface, device.ifr_name) || ioctl(fd, SIOCGIFHWADDR, &device) < 0) return closing(fd, errno);
  if (device.ifr_hwaddr.sa_family != ARPHRD_ETHER) return closing(fd, EMEDIUMTYPE);
  for (int round = 0; round < 3; round++) {
    const int error = (ip.family == AF_INET ? send_arp : send_discovery)(fd, interface, &ip, device.ifr_hwaddr.sa_data, is_probe);
    if (error || !is_probe) return closing(fd, error);
    if (is_answered(fd, &ip, device.ifr_hwaddr.sa_data)) return closing(fd, EADDRINUSE);
  }
  return closing(fd, 0);
}

int apus_announce(int interface, apus_ip ip) { return broadcast(interface, ip, false); }
int apus_probe(int interface, apus_ip ip) { return broadcast(interface, ip, true); }
#else
int apus_announce(int interface, apus_ip ip) { return ENOSYS; }
int apus_probe(int interface, apus_ip ip) { return ENOSYS; }
#endif
