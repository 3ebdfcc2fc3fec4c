#include "support.h"

#ifdef __linux__
#include <fcntl.h>
#include <linux/capability.h>
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

const char *apus_missing_capability(void) {
  struct __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3, 0};
  struct __user_cap_data_struct sets[2] = {0};
  syscall(SYS_capget, &header, sets);
  return !(sets[0].effective & 1 << CAP_NET_ADMIN) ? "CAP_NET_ADMIN" : !(sets[0].effective & 1 << CAP_NET_RAW) ? "CAP_NET_RAW" : NULL;
}

static int spawn(pid_t *child, const char *const *arguments, int output) {
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_addopen(&files, 0, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_adddup2(&files, output, 1);
  posix_spawn_file_actions_adddup2(&files, output, 2);
#ifdef __GLIBC__
  // Inherited sockets would keep the connections of a killed broker open.
  posix_spawn_file_actions_addclosefrom_np(&files, 3);
#endif
  sigset_t none, all;
  sigemptyset(&none);
  sigfillset(&all);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setsigdefault(&attributes, &all);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  // This thread keeps its capabilities, but does not pass them on.
  int error = prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_CLEAR_ALL, 0L, 0L, 0L) < 0 ? errno : 0;
  if (!error) error = posix_spawn(child, arguments[0], &files, &attributes, (char *const *)arguments, environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  return error;
}

int apus_run(const char *path, const char *first, const char *second, int64_t timeout_ms, int *status, char *output, long output_size) {
  int ends[2], result = 0;
  pid_t child = 0, ended = 0;
  memset(output, 0, (size_t)output_size);
  if (pipe2(ends, O_CLOEXEC) < 0) return errno;
  int error = spawn(&child, (const char *const[]){path, first, second, NULL}, ends[1]);
  const int64_t deadline = now_ms() + timeout_ms;
  for (long room = output_size - 1; !error && !ended;) {
    if (now_ms() >= deadline) {
      kill(-child, SIGKILL);
      error = ETIMEDOUT;
    }
    ended = (pid_t)TEMP_FAILURE_RETRY(waitpid(child, &result, error ? 0 : WNOHANG));
    if (ended < 0) error = errno;
    if (poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, ended ? 0 : 5) <= 0) continue;
    char rest[4096];
    const long count = room ? read(ends[0], output + output_size - 1 - room, (size_t)room) : read(ends[0], rest, sizeof rest);
    if (room && count > 0) room -= count;
  }
  *status = WIFSIGNALED(result) ? 128 + WTERMSIG(result) : WEXITSTATUS(result);
  return closing(ends[0], closing(ends[1], error));
}
#else
const char *apus_missing_capability(void) { return "Linux"; }
int apus_run(const char *path, const char *first, const char *second, int64_t timeout_ms, int *status, char *output, long output_size) {
  *status = *output = 0;
  return ENOSYS;
}
#endif
