// Preloaded into a node: appends "SIZE PATH" to the file named by SYNC_TRACE after each fdatasync. While the file named by
// SYNCFS_ERROR_TRIGGER exists, syncfs fails with EIO, as it does after a write of any program has failed.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

int fdatasync(int fd) {
  struct stat status;
  char name[64], path[4096];
  snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
  ssize_t length = readlink(name, path, sizeof path);
  if (length < 0 || fstat(fd, &status) != 0 || syscall(SYS_fdatasync, fd) != 0) return -1;
  int trace = open(getenv("SYNC_TRACE"), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);
  dprintf(trace, "%lld %.*s\n", (long long)status.st_size, (int)length, path);
  return close(trace);
}

int syncfs(int fd) {
  if (access(getenv("SYNCFS_ERROR_TRIGGER"), F_OK) != 0) return (int)syscall(SYS_syncfs, fd);
  errno = EIO;
  return -1;
}
