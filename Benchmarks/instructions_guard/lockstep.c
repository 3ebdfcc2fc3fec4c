// Preloaded into a broker under Callgrind, so that the same requests cause the same work on any machine. Needs glibc.
//
// After the command FREEZE, the clocks stand still and no timer fires. Event loops and work lanes then take turns: each runs until it
// has nothing left to do. Commands are single bytes from the abstract Unix socket LOCKSTEP_SOCKET, and are echoed when they are done.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

enum { FREEZE = 'f', HOLD = 'h', RELEASE = 'r', DUMP = 'd' };

static _Atomic bool is_frozen, is_counting;
static struct timespec frozen_times[CLOCK_BOOTTIME + 1];
static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;
static __thread bool has_turn;

#define NEXT(name) \
  static __typeof__(name) *next; \
  if (!next) next = dlsym(RTLD_NEXT, #name)

static void take_turn(void) {
  if (!is_frozen || has_turn) return;
  pthread_mutex_lock(&turn);
  has_turn = true;
}

static void end_turn(void) {
  if (has_turn) pthread_mutex_unlock(&turn);
  has_turn = false;
}

// Returns whether to toggle back. A wait that began before the instrumentation leaves the toggle alone.
static bool pause_counting(void) {
  if (!is_counting) return false;
  CALLGRIND_TOGGLE_COLLECT;
  return true;
}

// Stands for one system call in the counts.
static int count_call(void) { return syscall(SYS_getpid), 0; }

// The speed of the disk must not choose the broker's way to sync.
int fsync(int file) { return (void)file, count_call(); }
int fdatasync(int file) { return (void)file, count_call(); }
int syncfs(int file) { return (void)file, count_call(); }

int clock_gettime(clockid_t clock, struct timespec *time) {
  if (!is_frozen || clock < 0 || clock > CLOCK_BOOTTIME) return (int)syscall(SYS_clock_gettime, clock, time);
  *time = frozen_times[clock];
  return 0;
}

int timerfd_settime(int timer, int flags, const struct itimerspec *value, struct itimerspec *old) {
  static const struct itimerspec never;
  return (int)syscall(SYS_timerfd_settime, timer, flags, is_frozen ? &never : value, old);
}

// Counts as one system call. The events are read during the turn, so they include all that earlier turns have caused.
int epoll_wait(int set, struct epoll_event *events, int capacity, int timeout) {
  count_call();
  bool is_paused = pause_counting();
  int count;
  for (;;) {
    take_turn();
    // cppcheck-suppress nullPointer ; the signal mask is optional
    count = epoll_pwait(set, events, capacity, 0, NULL);
    if (count != 0 || timeout == 0) break;
    end_turn();
    if (poll(&(struct pollfd){.fd = set, .events = POLLIN}, 1, is_frozen ? -1 : timeout) == 0) timeout = 0;
  }
  if (is_paused) CALLGRIND_TOGGLE_COLLECT;
  return count;
}

// A wait and a post count as one system call each, whether or not the waiter has reached the kernel.
int sem_wait(sem_t *semaphore) {
  NEXT(sem_wait);
  count_call();
  bool is_paused = pause_counting();
  end_turn();
  int result = next(semaphore);
  take_turn();
  if (is_paused) CALLGRIND_TOGGLE_COLLECT;
  return result;
}

int sem_timedwait(sem_t *semaphore, const struct timespec *deadline) {
  NEXT(sem_timedwait);
  return is_frozen ? sem_wait(semaphore) : next(semaphore, deadline);
}

int sem_post(sem_t *semaphore) {
  NEXT(sem_post);
  count_call();
  bool is_paused = pause_counting();
  int result = next(semaphore);
  if (is_paused) CALLGRIND_TOGGLE_COLLECT;
  return result;
}

// The schema worker starts as /proc/self/exe, which is Valgrind here.
int posix_spawnp(pid_t *pid, const char *path, const posix_spawn_file_actions_t *actions, const posix_spawnattr_t *attributes,
                 char *const arguments[], char *const environment[]) {
  NEXT(posix_spawnp);
  return next(pid, strcmp(path, "/proc/self/exe") == 0 ? program_invocation_name : path, actions, attributes, arguments, environment);
}

static void freeze(void) {
  for (clockid_t clock = 0; clock <= CLOCK_BOOTTIME; clock++) clock_gettime(clock, &frozen_times[clock]);
  is_frozen = true;
  CALLGRIND_START_INSTRUMENTATION;
  is_counting = true;
}

// cppcheck-suppress constParameterCallback ; pthread_create requires this type
static void *serve_commands(void *name) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  strncpy(address.sun_path + 1, name, sizeof address.sun_path - 2);
  int driver = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (connect(driver, (struct sockaddr *)&address, offsetof(struct sockaddr_un, sun_path) + 1 + strlen(name)) != 0) abort();
  char command = 0;
  // Callgrind counts a paused thread's system calls if other threads use the same function, which rules out read and write.
  struct mmsghdr message = {.msg_hdr = {.msg_iov = &(struct iovec){&command, 1}, .msg_iovlen = 1}};
  while (recvmmsg(driver, &message, 1, 0, NULL) == 1 && message.msg_len == 1) {
    switch (command) {
      case FREEZE: freeze(); pause_counting(); break;
      case HOLD: take_turn(); break;
      case RELEASE: end_turn(); break;
      case DUMP: CALLGRIND_DUMP_STATS; break;
      default: abort();
    }
    if (sendmmsg(driver, &message, 1, 0) != 1) break;
  }
  // A frozen broker must not outlive its driver.
  _exit(1);
}

__attribute__((constructor)) static void start(void) {
  // Valgrind's launcher and the broker's children load this library too.
  if (!RUNNING_ON_VALGRIND) return;
  sigset_t all, before;
  pthread_t thread;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  if (pthread_create(&thread, NULL, serve_commands, getenv("LOCKSTEP_SOCKET")) != 0) abort();
  pthread_sigmask(SIG_SETMASK, &before, NULL);
}
