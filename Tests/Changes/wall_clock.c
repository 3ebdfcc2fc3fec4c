// Preloaded into a node: while the file named by WALL_CLOCK_FILE exists, the wall clock is ahead by one hour for each of its bytes.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

static int (*real_clock)(clockid_t, struct timespec *);
static const char *path;

__attribute__((constructor)) static void load(void) {
  real_clock = dlsym(RTLD_NEXT, "clock_gettime");
  path = getenv("WALL_CLOCK_FILE");
}

int clock_gettime(clockid_t clock, struct timespec *now) {
  // Another library's constructor may run first.
  if (!real_clock) load();
  int result = real_clock(clock, now);
  if (result == 0 && clock == CLOCK_REALTIME && path) {
    int saved = errno;
    struct stat status;
    if (stat(path, &status) == 0) now->tv_sec += status.st_size * 3600;
    errno = saved;
  }
  return result;
}
