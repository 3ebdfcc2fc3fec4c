#ifdef __linux__
#define _GNU_SOURCE
#endif

#include "CPosix.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <limits.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#ifdef __linux__
#include <link.h>
#include <sys/mman.h>
#include <sys/timex.h>
#include <sys/vfs.h>
#endif
#include <unistd.h>

int apus_sync_data(int fd) {
#ifdef __APPLE__
  // fsync on macOS does not reach the medium; F_FULLFSYNC does.
  if (fcntl(fd, F_FULLFSYNC) == 0) return 0;
  return fsync(fd);
#else
  return fdatasync(fd);
#endif
}

int apus_start_writeback(int fd, int64_t offset, int64_t length) {
#ifdef __linux__
  return sync_file_range(fd, offset, length, SYNC_FILE_RANGE_WRITE);
#else
  (void)fd;
  (void)offset;
  (void)length;
  return 0;
#endif
}

int apus_sync_file_system(int fd) {
#ifdef __linux__
  // On some kernels syncfs succeeds on an ext4 that was shut down. fdatasync fails there.
  return syncfs(fd) == 0 ? fdatasync(fd) : -1;
#else
  // No call says when all of it is done; a full sync of one file drains the device's queue behind what sync() scheduled.
  sync();
  return apus_sync_data(fd);
#endif
}

uint32_t apus_file_system_type(const char *path) {
#ifdef __linux__
  struct statfs figures;
  return statfs(path, &figures) == 0 ? (uint32_t)figures.f_type : 0;
#else
  (void)path;
  return 0;
#endif
}

int apus_placement(const char *path) {
#ifdef STATX_ATTR_MOUNT_ROOT
  struct statx extended;
  if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_TYPE, &extended) == 0 && (extended.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT)) {
    return S_ISLNK(extended.stx_mode) ? 1 : extended.stx_attributes & STATX_ATTR_MOUNT_ROOT ? 2 : 0;
  }
#endif
  struct stat own, parent;
  if (lstat(path, &own) != 0) return -1;
  if (!S_ISDIR(own.st_mode)) return S_ISLNK(own.st_mode) ? 1 : 0;
  char above[PATH_MAX + 4];
  snprintf(above, sizeof above, "%s/..", path);
  if (stat(above, &parent) != 0) return -1;
  return own.st_dev == parent.st_dev ? 0 : 2;
}

int apus_lock_records(int fd) {
#ifdef __linux__
  struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
  // EINVAL: the kernel has no such locks.
  if (fcntl(fd, F_OFD_SETLK, &whole) == 0 || errno == EINVAL) return 0;
  if (errno == EACCES) errno = EWOULDBLOCK;
  return -1;
#else
  // flock and fcntl locks already exclude each other here.
  (void)fd;
  return 0;
#endif
}

int apus_space(const char *path, int64_t *total, int64_t *usable) {
  struct statvfs figures;
  if (statvfs(path, &figures) != 0) return -1;
  *total = (int64_t)figures.f_blocks * (int64_t)figures.f_frsize;
  *usable = (int64_t)figures.f_bavail * (int64_t)figures.f_frsize;
  return 0;
}

int64_t apus_clock_error(void) {
#ifdef __linux__
  struct timex state = {0};
  int standing = adjtimex(&state);
  if (standing < 0) return -2;
  return standing == TIME_ERROR || (state.status & STA_UNSYNC) ? -1 : state.maxerror;
#else
  return -2;
#endif
}

int apus_is_cached(int fd, int64_t offset) {
#ifdef RWF_NOWAIT
  char byte;
  struct iovec vector = {&byte, 1};
  return preadv2(fd, &vector, 1, offset, RWF_NOWAIT) >= 0 || errno != EAGAIN;
#else
  (void)fd;
  (void)offset;
  return 1;
#endif
}

void apus_shut_sockets(void) {
  // Numbers are given out from the lowest, so that a long gap is the end.
  for (int fd = 3, gap = 0; gap < 4096; fd++) gap = shutdown(fd, SHUT_RDWR) != 0 && errno == EBADF ? gap + 1 : 0;
}

void apus_share_malloc_arena(void) {
#ifdef __GLIBC__
  mallopt(M_ARENA_MAX, 1);
#endif
}

void apus_limit_arena_slack(int byte_count) {
#ifdef __GLIBC__
  mallopt(M_TRIM_THRESHOLD, byte_count);
  // Setting one threshold freezes the other, at which every block of 128 KiB would be mapped anew. This is the most that it grows to.
  mallopt(M_MMAP_THRESHOLD, 32 << 20);
#endif
}

void apus_trim_arenas(void) {
#ifdef __GLIBC__
  malloc_trim(0);
#endif
}

#ifdef __linux__
static int lock_segments(struct dl_phdr_info *object, size_t size, void *is_locked) {
  (void)size;
  uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
  for (int index = 0; index < object->dlpi_phnum; index++) {
    const ElfW(Phdr) *segment = &object->dlpi_phdr[index];
    if (segment->p_type != PT_LOAD || !(segment->p_flags & PF_R)) continue;
    uintptr_t start = object->dlpi_addr + segment->p_vaddr;
    if (mlock((const void *)start, segment->p_filesz) == 0) continue;
    *(int *)is_locked = 0;
    for (uintptr_t at = start; at < start + segment->p_filesz; at = (at | (page - 1)) + 1) (void)*(const volatile char *)at;
  }
  return 0;
}
#endif

int apus_lock_code(void) {
  int is_locked = 1;
#ifdef __linux__
  dl_iterate_phdr(lock_segments, &is_locked);
#endif
  return is_locked;
}

typedef char Bytes16 __attribute__((vector_size(16)));

/// Tests 16 positions at once for the pattern's first and last byte. memmem advances by less than the pattern's length in each step.
/// There must be at least 16 positions. The last step overlaps the one before.
static long find_short(const char *bytes, long count, const char *pattern, long pattern_count) {
  const long last = pattern_count - 1, last_start = count - last - 16;
  const char head = pattern[0], tail = pattern[last];
  for (long start = 0;; start += 16) {
    if (start > last_start) start = last_start;
    Bytes16 heads, tails;
    uint64_t hits[2];
    memcpy(&heads, bytes + start, 16);
    memcpy(&tails, bytes + start + last, 16);
    const Bytes16 both = (Bytes16)((heads == head) & (tails == tail)) & 1;
    memcpy(hits, &both, 16);
    while (hits[0] | hits[1]) {
      const long at = start + (hits[0] ? __builtin_ctzll(hits[0]) : 64 + __builtin_ctzll(hits[1])) / 8;
      if (memcmp(bytes + at, pattern, (size_t)last) == 0) return at;
      if (hits[0]) hits[0] &= hits[0] - 1; else hits[1] &= hits[1] - 1;
    }
    if (start == last_start) return -1;
  }
}

long apus_find(const void *bytes, long count, const void *pattern, long pattern_count) {
  if (pattern_count == 0) return 0;
  if (__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__ && pattern_count > 1 && pattern_count <= 16 && count >= pattern_count + 15) {
    return find_short(bytes, count, pattern, pattern_count);
  }
  const char *found = count < pattern_count ? NULL : memmem(bytes, (size_t)count, pattern, (size_t)pattern_count);
  return found == NULL ? -1 : found - (const char *)bytes;
}
