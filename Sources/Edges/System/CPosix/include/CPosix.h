#pragma once

#include <stdint.h>

/// Makes a file's contents durable, and its size with them: fdatasync, or what is as strong. 0, or -1 with errno.
int apus_sync_data(int fd);

/// Queues the dirty pages of a range for writing, and neither waits for them nor consumes their errors. 0, or -1 with errno.
/// Does nothing where the system has no such call.
int apus_start_writeback(int fd, int64_t offset, int64_t length);

/// Makes everything written to the file system that holds the open file `fd` durable. 0, or -1 with errno.
int apus_sync_file_system(int fd);

/// The magic number of the file system that holds `path`, as in statfs(2); 0 if it is unknown.
uint32_t apus_file_system_type(const char *path);

/// 1 if `path` is a symbolic link, 2 if it is a mount point, otherwise 0. -1 with errno on failure.
/// Without statx(2) and Linux 5.8, only the mount point of another file system is found, and only if it is a directory.
int apus_placement(const char *path);

/// Locks the whole file against fcntl locks until `fd` is closed. 0, or -1 with errno, which is EWOULDBLOCK if the lock is taken.
int apus_lock_records(int fd);

/// Bytes that the file system which holds `path` has in all, and those an unprivileged process can still write. 0, or -1 with errno.
int apus_space(const char *path, int64_t *total, int64_t *usable);

/// 0 if reading the byte at `offset` would wait for the device. 1 otherwise, also where the system cannot tell.
int apus_is_cached(int fd, int64_t offset);

/// Ends all connections and listeners of this process, and leaves its files alone. A signal handler may call it.
void apus_shut_sockets(void);

/// How wrong the system's clock may be, in microseconds; -1 if nothing keeps it right, -2 where the system does not say.
int64_t apus_clock_error(void);

/// Makes all threads allocate from one arena, so that each reuses what the others have freed. Call it before any other thread allocates.
void apus_share_malloc_arena(void);

/// Limits the free memory that the allocator keeps at the end of each arena.
void apus_limit_arena_slack(int byte_count);

/// Returns the free pages inside the arenas to the kernel.
void apus_trim_arenas(void);

/// Locks the pages of the executable and its libraries into memory, and returns 1. Where RLIMIT_MEMLOCK forbids that, it reads each page
/// instead, so that the kernel counts it as recently used, and returns 0.
int apus_lock_code(void);

/// The index of the pattern in the `count` bytes, or -1.
long apus_find(const void *bytes, long count, const void *pattern, long pattern_count);
