// Preloaded into a broker: every path seems to be on overlayfs, and each syncfs call is reported on standard error.
#define _GNU_SOURCE
#include <linux/magic.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

int statfs(const char *path, struct statfs *figures) {
  int result = (int)syscall(SYS_statfs, path, figures);
  figures->f_type = OVERLAYFS_SUPER_MAGIC;
  return result;
}

int syncfs(int fd) {
  fputs("syncfs called\n", stderr);
  return (int)syscall(SYS_syncfs, fd);
}
