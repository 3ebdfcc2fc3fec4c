// Opening a file of orders-0 waits while the file $SLOW_LOAD_FILE exists, as if the broker had many logs to load. Opening the checkpoint of
// the log start offsets waits for $SLOW_CHECKPOINT_FILE to go, and the summary of a remote log for $SLOW_SUMMARY_FILE.
// While $NO_DESCRIPTORS_FILE exists, orders-0 cannot be opened.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int open_slowly(const char *name, const char *path, int flags, int mode) {
  const char *gate = getenv("SLOW_LOAD_FILE");
  while (gate && strstr(path, "/orders-0/") && access(gate, F_OK) == 0) sleep(1);
  gate = getenv("SLOW_CHECKPOINT_FILE");
  while (gate && strstr(path, "/log-start-offset-checkpoint") && access(gate, F_OK) == 0) sleep(1);
  gate = getenv("SLOW_SUMMARY_FILE");
  while (gate && strstr(path, "/apus-remote-log") && access(gate, F_OK) == 0) sleep(1);
  gate = getenv("NO_DESCRIPTORS_FILE");
  if (gate && strstr(path, "/orders-0/leader-epoch-checkpoint") && access(gate, F_OK) == 0) {
    errno = EMFILE;
    return -1;
  }
  int (*next)(const char *, int, int) = dlsym(RTLD_NEXT, name);
  return next(path, flags, mode);
}

int open(const char *path, int flags, int mode) { return open_slowly("open", path, flags, mode); }

int open64(const char *path, int flags, int mode) { return open_slowly("open64", path, flags, mode); }
