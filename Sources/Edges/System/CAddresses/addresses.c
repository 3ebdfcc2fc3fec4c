#include "support.h"

#ifdef __linux__
#include <linux/rtnetlink.h>

typedef struct { struct nlmsghdr header; struct ifaddrmsg body; char attributes[96]; } message;
typedef struct { raw_ip ip; int prefix_length; apus_subnet *subnet; } search;

static void append(message *request, unsigned short type, const void *value, size_t size) {
  const struct rtattr attribute = {(unsigned short)RTA_LENGTH(size), type};
  char *end = request->attributes + (request->header.nlmsg_len - NLMSG_LENGTH(sizeof request->body));
  memcpy(end, &attribute, sizeof attribute);
  memcpy(end + sizeof attribute, value, size);
  request->header.nlmsg_len += RTA_SPACE(size);
}

static void consider(struct nlmsghdr *header, search *wanted) {
  struct ifaddrmsg *body = NLMSG_DATA(header);
  const uint8_t *bytes = NULL;
  int left = (int)IFA_PAYLOAD(header), equal = 0;
  for (struct rtattr *attribute = IFA_RTA(body); RTA_OK(attribute, left); attribute = RTA_NEXT(attribute, left)) {
    if (attribute->rta_type == IFA_LOCAL || (attribute->rta_type == IFA_ADDRESS && !bytes)) bytes = RTA_DATA(attribute);
  }
  const int bit_count = wanted->ip.size * 8;
  const bool floats = body->ifa_prefixlen == bit_count && (body->ifa_flags & (IFA_F_DEPRECATED | IFA_F_PERMANENT)) == IFA_F_DEPRECATED;
  if (!bytes || floats || body->ifa_family != wanted->ip.family) return;
  while (equal < bit_count && !((bytes[equal / 8] ^ wanted->ip.bytes[equal / 8]) & 0x80 >> equal % 8)) equal++;
  if (equal == bit_count) wanted->subnet->is_fixed = true;
  // Clouds give out addresses without a prefix.
  const bool is_on_link = equal >= body->ifa_prefixlen || body->ifa_prefixlen == bit_count;
  if (equal >= wanted->prefix_length && is_on_link && !wanted->subnet->interface) wanted->subnet->interface = (int)body->ifa_index;
}

static int call(const message *request, search *wanted) {
  const int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
  if (fd < 0) return errno;
  if (send(fd, request, request->header.nlmsg_len, 0) < 0) return closing(fd, errno);
  for (;;) {
    struct nlmsghdr buffer[2048];
    long left = TEMP_FAILURE_RETRY(recv(fd, buffer, sizeof buffer, 0));
    if (left < 0) return closing(fd, errno);
    for (struct nlmsghdr *header = buffer; NLMSG_OK(header, left); header = NLMSG_NEXT(header, left)) {
      if (header->nlmsg_type == NLMSG_ERROR || header->nlmsg_type == NLMSG_DONE) return closing(fd, -*(int *)NLMSG_DATA(header));
      if (wanted && header->nlmsg_type == RTM_NEWADDR) consider(header, wanted);
    }
  }
}

int apus_find_subnet(apus_ip ip, int prefix_length, apus_subnet *subnet) {
  *subnet = (apus_subnet){0};
  search wanted = {raw(ip), prefix_length, subnet};
  message request = {.header = {.nlmsg_len = NLMSG_LENGTH(sizeof request.body), .nlmsg_type = RTM_GETADDR}};
  request.header.nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP;
  request.body.ifa_family = (uint8_t)wanted.ip.family;
  const int error = call(&request, &wanted);
  return error || !subnet->interface || if_indextoname((unsigned)subnet->interface, subnet->name) ? error : errno;
}

int apus_set_address(int interface, apus_ip ip, uint32_t seconds) {
  const raw_ip address = raw(ip);
  // Without a preferred lifetime it is deprecated, and so never chosen as a source.
  const struct ifa_cacheinfo lifetimes = {.ifa_prefered = 0, .ifa_valid = seconds};
  const uint32_t flags = address.family == AF_INET6 ? IFA_F_NODAD | IFA_F_NOPREFIXROUTE : 0;
  message request = {.header = {.nlmsg_len = NLMSG_LENGTH(sizeof request.body), .nlmsg_type = seconds ? RTM_NEWADDR : RTM_DELADDR}};
  request.header.nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK | (seconds ? NLM_F_CREATE | NLM_F_REPLACE : 0);
  request.body = (struct ifaddrmsg){(uint8_t)address.family, (uint8_t)(address.size * 8), 0, RT_SCOPE_UNIVERSE, (unsigned)interface};
  append(&request, IFA_LOCAL, address.bytes, (size_t)address.size);
  append(&request, IFA_ADDRESS, address.bytes, (size_t)address.size);
  append(&request, IFA_CACHEINFO, &lifetimes, sizeof lifetimes);
  append(&request, IFA_FLAGS, &flags, sizeof flags);
  const int error = call(&request, NULL);
  return !seconds && error == EADDRNOTAVAIL ? 0 : error;
}
#else
int apus_find_subnet(apus_ip ip, int prefix_length, apus_subnet *subnet) {
  *subnet = (apus_subnet){0};
  return ENOSYS;
}
int apus_set_address(int interface, apus_ip ip, uint32_t seconds) { return ENOSYS; }
#endif
