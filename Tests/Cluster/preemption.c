// Preloaded into a node: a thread that starts a work lane sleeps after waking it, as if the lane had taken its CPU.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <time.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static __thread int has_created;

int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*body)(void *), void *argument) {
  has_created = 1;
  return REAL(pthread_create)(thread, attributes, body, argument);
}

int pthread_cond_signal(pthread_cond_t *condition) {
  int result = REAL(pthread_cond_signal)(condition);
  if (has_created) nanosleep(&(struct timespec){.tv_nsec = 100000000}, NULL);
  has_created = 0;
  return result;
}
