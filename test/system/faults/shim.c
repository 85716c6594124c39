/*
 * A preloaded library that makes system calls fail. Without its environment variables, every call
 * passes through.
 *
 *   EIO_AT_READ=n, EIO_AT_SYNC=n   the n-th read, or sync, of a database fails with EIO
 *   SYNC_HANGS_WHILE=file          every sync hangs while the file exists
 *   SYNC_IS_SLOW_WHILE=file        every sync takes the time that the file states
 *   SHIM_ROOT=dir, SHIM_LOG=file   the process may give commands, by `access("/shim/COMMAND")`:
 *
 *   count CALL TARGET N ERRNO MS CACHED NEXT   Logs each call as "CALL TARGET". The N-th one of this
 *       kind fails. For MS milliseconds, CALL then fails on every target, and with EMFILE so does every
 *       call that makes a descriptor. The NEXT-th later call on the disk fails with EIO, or with -1
 *       each one for MS milliseconds. A failure is logged with a leading "!".
 *   stop      Stops counting. A failure that has begun lasts its time.
 *   slow MS   Every sync takes this long.
 *   evict     The bytes of failed syncs leave the cache.
 *   reset     Forgets everything.
 *
 * A call counts if it concerns a file below SHIM_ROOT, /proc or /sys, a socket that the process
 * has not inherited, or a new thread. So Node can always load code, and talk to its parent.
 *
 * A failed sync loses the pages that were written since the last good one: they get their former
 * bytes back. With CACHED, they stay readable until `evict`, as on Linux, where they count as clean
 * and reach the disk only if they are written again. Also as on Linux, each other descriptor of
 * the file reports the error once.
 */
#define _GNU_SOURCE
#include <ctype.h>
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define PATH_BYTES 4096
#define NAME_BYTES 128
#define PAGE_BYTES 4096
#define FDS_MAX 256
/* Standard input, output and error, and the channel to the parent. */
#define INHERITED_FDS 4

/* The function of the C library that this file replaces. */
#define NEXT(name) ({ static __typeof__(name) *next; next ? next : (next = dlsym(RTLD_NEXT, #name)); })
#define RAW NEXT(syscall)

static long long now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

static int begins(const char *text, const char *start) { return !strncmp(text, start, strlen(start)); }

static int path_of(int fd, char *path) {
  char link[64];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  long length = RAW(SYS_readlinkat, AT_FDCWD, link, path, PATH_BYTES - 1);
  path[length < 0 ? 0 : length] = 0;
  return length > 0;
}

/* ---- Which call fails ---- */

static pthread_mutex_t plan_lock = PTHREAD_MUTEX_INITIALIZER;
static struct {
  char call[NAME_BYTES], target[NAME_BYTES];
  int left, error, ms, is_cached, next, has_next, has_struck, is_counting, slow_ms;
  long long until_ms;
} plan;
/* Set from the first `count` or `slow` until `reset`. */
static const char *volatile root;
static int log_fd = -1;

static int makes_descriptor(const char *call) {
  static const char *calls[] = {"open", "create", "list", "socket", "accept", "getifaddrs", "epoll_create", NULL};
  for (const char **each = calls; *each; each++) if (!strcmp(call, *each)) return 1;
  return 0;
}

static int is_on_disk(const char *call, const char *target) {
  static const char *others[] = {"lock", "socket", "bind", "listen", "connect", "accept", "send", "receive", "getifaddrs", "epoll_create", "thread", NULL};
  for (const char **each = others; *each; each++) if (!strcmp(call, *each)) return 0;
  return !begins(target, "proc/");
}

static int is_armed(void) { return root != NULL && (plan.is_counting || now_ms() < plan.until_ms); }

/* Counts a call. If it must fail, this sets errno and returns 1. */
static int fails(const char *call, const char *target) {
  if (!is_armed()) return 0;
  pthread_mutex_lock(&plan_lock);
  int is_same = !strcmp(call, plan.call), error = plan.error;
  int is_first = plan.is_counting && is_same && !strcmp(target, plan.target) && --plan.left == 0;
  int is_later = now_ms() < plan.until_ms && (is_same || (error == EMFILE && makes_descriptor(call)));
  if (plan.has_struck && plan.next != 0 && is_on_disk(call, target)) {
    is_later = plan.next < 0 ? now_ms() < plan.until_ms : --plan.next == 0;
    error = EIO;
  }
  plan.has_struck |= is_first;
  if (is_first && plan.ms > 0) plan.until_ms = now_ms() + plan.ms;
  if (plan.is_counting || is_later) {
    char line[3 * NAME_BYTES];
    RAW(SYS_write, log_fd, line, snprintf(line, sizeof line, "%s%s %s\n", is_first || is_later ? "!" : "", call, target));
  }
  pthread_mutex_unlock(&plan_lock);
  /* A caller that tries again at once must not take a whole core. */
  if (is_later) usleep(1000);
  if (is_first || is_later) errno = error;
  return is_first || is_later;
}

/* The target is the file's name, with "N" for each part that has a digit or a capital, and so may be random. */
static int fails_at(const char *call, const char *path) {
  const char *below = root;
  if (below == NULL || path == NULL) return 0;
  int is_kernel = begins(path, "/proc/") || begins(path, "/sys/");
  if (!is_kernel && !begins(path, below)) return 0;
  char target[NAME_BYTES] = "";
  const char *part = strrchr(path, '/') + 1;
  /* Through /proc/self/fd/N/, the library reaches the files of an open directory. */
  int is_through_fd = begins(path, "/proc/self/fd/") && strchr(path + strlen("/proc/self/fd/"), '/');
  if (is_kernel && !is_through_fd) strcpy(target, "proc/");
  while (*part && *part != ' ' && strlen(target) + strlen(part) < sizeof target) {
    size_t length = strcspn(part, ".- ");
    if (strcspn(part, "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ") < length) strcat(target, "N");
    else strncat(target, part, length);
    part += length;
    if (*part == '.' || *part == '-') strncat(target, part++, 1);
  }
  return fails(call, *target ? target : "-");
}

/* On a socket, the call counts as `socket_call`, or not at all. */
static int fails_on(const char *call, const char *socket_call, int fd) {
  char path[PATH_BYTES];
  if (!is_armed() || fd < INHERITED_FDS || !path_of(fd, path)) return 0;
  if (begins(path, "socket:")) return socket_call != NULL && fails(socket_call, "-");
  return !begins(path, "/proc/") && !begins(path, "/sys/") && fails_at(call, path);
}

/* ---- What a failed sync loses ---- */

struct page { int is_lost; char former[PAGE_BYTES]; };
/* `pages` has the pages that differ from the disk, by number. */
struct file { struct file *next; ino_t inode; char path[PATH_BYTES]; int writer; struct page **pages; size_t count; };

static pthread_mutex_t cache_lock = PTHREAD_MUTEX_INITIALIZER;
static struct file *files;
static int unreported[FDS_MAX];

static ino_t inode_of(int fd) {
  struct stat found;
  return RAW(SYS_fstat, fd, &found) == 0 && S_ISREG(found.st_mode) ? found.st_ino : 0;
}

/* Pages are tracked only if a sync may fail. */
static int is_tracking(void) { return root != NULL && (!strcmp(plan.call, "sync") || plan.has_next); }

/* NULL unless the descriptor is that of an ordinary file below the root. */
static struct file *file_of(int fd) {
  char path[PATH_BYTES];
  const char *below = root;
  ino_t inode = below == NULL || !is_tracking() ? 0 : inode_of(fd);
  if (inode == 0 || !path_of(fd, path) || !begins(path, below)) return NULL;
  struct file *file = files;
  while (file != NULL && file->inode != inode) file = file->next;
  if (file == NULL) {
    file = calloc(1, sizeof *file);
    *file = (struct file){.next = files, .inode = inode};
    files = file;
  }
  strcpy(file->path, path);
  return file;
}

/* Call it before a write. If the descriptor cannot read, the former bytes count as zeros. */
static void remember(int fd, off64_t at, size_t size) {
  struct file *file = size == 0 ? NULL : file_of(fd);
  if (file == NULL) return;
  if (at < 0) at = RAW(SYS_lseek, fd, 0, fcntl(fd, F_GETFL) & O_APPEND ? SEEK_END : SEEK_CUR);
  size_t last = (at + size - 1) / PAGE_BYTES;
  if (last >= file->count) {
    file->pages = realloc(file->pages, (2 * last + 1) * sizeof *file->pages);
    while (file->count <= 2 * last) file->pages[file->count++] = NULL;
  }
  for (size_t number = at / PAGE_BYTES; number <= last; number++) {
    if (file->pages[number] == NULL) {
      file->pages[number] = calloc(1, sizeof(struct page));
      RAW(SYS_pread64, fd, file->pages[number]->former, PAGE_BYTES, number * PAGE_BYTES);
    }
    file->pages[number]->is_lost = 0;
  }
  file->writer = fd;
}

static void drop(struct file *file, size_t number) {
  free(file->pages[number]);
  file->pages[number] = NULL;
}

/* Gives the lost pages their former bytes. It prefers the writer's descriptor, because closing another one would release the file's locks. */
static void evict(struct file *file) {
  size_t number = 0;
  while (number < file->count && !(file->pages[number] && file->pages[number]->is_lost)) number++;
  if (number == file->count) return;
  int is_open = inode_of(file->writer) == file->inode && (fcntl(file->writer, F_GETFL) & O_ACCMODE) != O_RDONLY;
  int fd = is_open ? file->writer : RAW(SYS_openat, AT_FDCWD, file->path, O_WRONLY);
  struct stat found;
  if (RAW(SYS_fstat, fd, &found) != 0 || found.st_ino != file->inode) found.st_size = 0;
  for (; number < file->count; number++) {
    if (file->pages[number] == NULL || !file->pages[number]->is_lost) continue;
    off64_t at = number * PAGE_BYTES, left = found.st_size - at;
    if (left > 0) RAW(SYS_pwrite64, fd, file->pages[number]->former, left < PAGE_BYTES ? left : PAGE_BYTES, at);
    drop(file, number);
  }
  if (!is_open) RAW(SYS_close, fd);
}

static void end_sync(int fd, int error) {
  pthread_mutex_lock(&cache_lock);
  struct file *file = file_of(fd);
  for (size_t number = 0; file != NULL && number < file->count; number++) {
    if (file->pages[number] == NULL) continue;
    if (error) file->pages[number]->is_lost = 1;
    else if (!file->pages[number]->is_lost) drop(file, number);
  }
  if (file != NULL && error) {
    for (int other = 0; other < FDS_MAX; other++) if (other != fd && inode_of(other) == file->inode) unreported[other] = error;
    if (!plan.is_cached) evict(file);
  }
  pthread_mutex_unlock(&cache_lock);
}

static void truncated(int fd, off64_t size) {
  if (root == NULL) return;
  pthread_mutex_lock(&cache_lock);
  struct file *file = file_of(fd);
  for (size_t number = (size + PAGE_BYTES - 1) / PAGE_BYTES; file != NULL && number < file->count; number++) drop(file, number);
  pthread_mutex_unlock(&cache_lock);
}

static void renamed(const char *from, const char *to) {
  if (root == NULL) return;
  pthread_mutex_lock(&cache_lock);
  for (struct file *file = files; file != NULL; file = file->next) if (!strcmp(file->path, from)) strcpy(file->path, to);
  pthread_mutex_unlock(&cache_lock);
}

/* ---- Commands ---- */

static int obey(const char *command) {
  pthread_mutex_lock(&cache_lock);
  pthread_mutex_lock(&plan_lock);
  if (log_fd < 0) log_fd = RAW(SYS_openat, AT_FDCWD, getenv("SHIM_LOG"), O_WRONLY | O_APPEND | O_CREAT, 0600);
  root = getenv("SHIM_ROOT");
  if (sscanf(command, "count %127s %127s %d %d %d %d %d", plan.call, plan.target, &plan.left, &plan.error, &plan.ms, &plan.is_cached, &plan.next) == 7) {
    plan.is_counting = 1;
    plan.has_next = plan.next != 0;
  }
  sscanf(command, "slow %d", &plan.slow_ms);
  if (!strcmp(command, "stop")) plan.is_counting = 0;
  if (!strcmp(command, "evict")) for (struct file *file = files; file != NULL; file = file->next) evict(file);
  if (!strcmp(command, "reset")) {
    root = NULL;
    memset(&plan, 0, sizeof plan);
    memset(unreported, 0, sizeof unreported);
    for (struct file *file; (file = files) != NULL; free(file)) {
      for (size_t number = 0; number < file->count; number++) drop(file, number);
      free(file->pages);
      files = file->next;
    }
  }
  pthread_mutex_unlock(&plan_lock);
  pthread_mutex_unlock(&cache_lock);
  return 0;
}

int access(const char *path, int mode) {
  if (begins(path, "/shim/") && getenv("SHIM_ROOT") != NULL) return obey(path + strlen("/shim/"));
  return fails_at("access", path) ? -1 : NEXT(access)(path, mode);
}

/* ---- Reads and syncs, which the environment can also disturb ---- */

static int is_struck(const char *what, int fd, int *seen) {
  const char *at = getenv(what);
  char path[PATH_BYTES];
  if (at == NULL || !path_of(fd, path) || strstr(path, ".db") == NULL) return 0;
  return ++*seen == atoi(at);
}

ssize_t pread64(int fd, void *bytes, size_t count, off64_t at) {
  static int seen;
  if (is_struck("EIO_AT_READ", fd, &seen)) { errno = EIO; return -1; }
  return fails_on("read", NULL, fd) ? -1 : NEXT(pread64)(fd, bytes, count, at);
}

/* The file begins with the delay in ms, and gets a dot for each delayed sync. */
static void delay_sync(const char *sign) {
  FILE *file = sign == NULL ? NULL : fopen(sign, "r+");
  long long delay_ms;
  if (file == NULL) return;
  if (fscanf(file, "%lld", &delay_ms) != 1) { fclose(file); return; }
  fseek(file, 0, SEEK_END);
  fputc('.', file);
  fclose(file);
  for (long long end = now_ms() + delay_ms; now_ms() < end && access(sign, F_OK) == 0;) usleep(10000);
}

static int sync_once(int fd, long number) {
  static int seen;
  const char *sign = getenv("SYNC_HANGS_WHILE");
  while (sign != NULL && access(sign, F_OK) == 0) usleep(20000);
  delay_sync(getenv("SYNC_IS_SLOW_WHILE"));
  if (is_struck("EIO_AT_SYNC", fd, &seen)) { errno = EIO; return -1; }
  if (root == NULL) return RAW(number, fd);

  if (plan.slow_ms > 0) usleep(plan.slow_ms * 1000);
  int error = fails_on("sync", NULL, fd) ? errno : 0;
  end_sync(fd, error);
  int earlier = fd >= 0 && fd < FDS_MAX ? __atomic_exchange_n(&unreported[fd], 0, __ATOMIC_SEQ_CST) : 0;
  if (error || earlier) { errno = error ? error : earlier; return -1; }
  return RAW(number, fd);
}

int fsync(int fd) { return sync_once(fd, SYS_fsync); }
int fdatasync(int fd) { return sync_once(fd, SYS_fdatasync); }

/* ---- All other calls ---- */

#define FAILING(name, failure, parameters, ...) int name parameters { return (failure) ? -1 : NEXT(name)(__VA_ARGS__); }

static size_t size_of(const struct iovec *parts, int count) { return count <= 0 ? 0 : parts->iov_len + size_of(parts + 1, count - 1); }

#define WRITING(name, at, size, parameters, ...) ssize_t name parameters { \
  if (fails_on("write", "send", fd)) return -1; \
  if (!is_tracking() || inode_of(fd) == 0) return NEXT(name)(__VA_ARGS__); \
  pthread_mutex_lock(&cache_lock); \
  remember(fd, at, size); \
  ssize_t written = NEXT(name)(__VA_ARGS__); \
  pthread_mutex_unlock(&cache_lock); \
  return written; \
}

WRITING(write, -1, size, (int fd, const void *bytes, size_t size), fd, bytes, size)
WRITING(writev, -1, size_of(parts, count), (int fd, const struct iovec *parts, int count), fd, parts, count)
WRITING(pwrite64, at, size, (int fd, const void *bytes, size_t size, off64_t at), fd, bytes, size, at)
WRITING(pwritev64, at, size_of(parts, count), (int fd, const struct iovec *parts, int count, off64_t at), fd, parts, count, at)

ssize_t read(int fd, void *bytes, size_t size) { return fails_on("read", "receive", fd) ? -1 : NEXT(read)(fd, bytes, size); }
ssize_t readlink(const char *path, char *into, size_t size) { return fails_at("readlink", path) ? -1 : NEXT(readlink)(path, into, size); }
char *realpath(const char *path, char *into) {
  /* Only the newer of the two versions accepts NULL. */
  if (fails_at("readlink", path)) return NULL;
  char *found = NEXT(canonicalize_file_name)(path);
  if (found == NULL || into == NULL) return found;
  strcpy(into, found);
  free(found);
  return into;
}

int open64(const char *path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  int mode = va_arg(rest, int);
  va_end(rest);
  if (fails_at(flags & O_CREAT && is_armed() && NEXT(access)(path, F_OK) != 0 ? "create" : "open", path)) return -1;
  int fd = NEXT(open64)(path, flags, mode);
  if (fd >= 0 && fd < FDS_MAX) unreported[fd] = 0;
  if (fd >= 0 && flags & O_TRUNC) truncated(fd, 0);
  return fd;
}

/* Only delayed writes make this call fail. Linux releases the descriptor even then. */
static int close_once(int fd) {
  int error = (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY && fails_on("close", NULL, fd) ? errno : 0;
  int result = RAW(SYS_close, fd);
  if (error) errno = error;
  return error ? -1 : result;
}
int close(int fd) { return root == NULL ? NEXT(close)(fd) : close_once(fd); }

int ftruncate64(int fd, off64_t size) {
  if (fails_on("truncate", NULL, fd)) return -1;
  truncated(fd, size);
  return NEXT(ftruncate64)(fd, size);
}

int rename(const char *from, const char *to) {
  if (fails_at("rename", to) || NEXT(rename)(from, to) != 0) return -1;
  renamed(from, to);
  return 0;
}

int link(const char *from, const char *to) {
  if (fails_at("link", to) || NEXT(link)(from, to) != 0) return -1;
  renamed(from, to);
  return 0;
}

int fcntl64(int fd, int command, ...) {
  va_list rest;
  va_start(rest, command);
  struct flock *lock = va_arg(rest, struct flock *);
  va_end(rest);
  int is_lock = command == F_GETLK || (command == F_SETLK && lock->l_type != F_UNLCK);
  return is_lock && fails_on("lock", NULL, fd) ? -1 : NEXT(fcntl64)(fd, command, lock);
}

/* libuv makes these two calls without the C library's functions. */
long syscall(long number, ...) {
  long with[6];
  va_list rest;
  va_start(rest, number);
  for (int index = 0; index < 6; index++) with[index] = va_arg(rest, long);
  va_end(rest);
  if (root != NULL && number == SYS_close) return close_once(with[0]);
  const char *path = (const char *)with[1];
  if (root != NULL && number == SYS_statx && (path && *path ? fails_at("stat", path) : fails_on("stat", NULL, with[0]))) return -1;
  return RAW(number, with[0], with[1], with[2], with[3], with[4], with[5]);
}

int epoll_create1(int flags);

FAILING(stat64, fails_at("stat", path), (const char *path, struct stat64 *into), path, into)
FAILING(lstat64, fails_at("stat", path), (const char *path, struct stat64 *into), path, into)
FAILING(fstat64, fails_on("stat", NULL, fd), (int fd, struct stat64 *into), fd, into)
FAILING(statfs64, fails_at("statfs", path), (const char *path, struct statfs64 *into), path, into)
FAILING(unlink, fails_at("unlink", path), (const char *path), path)
FAILING(mkdir, fails_at("mkdir", path), (const char *path, mode_t mode), path, mode)
FAILING(rmdir, fails_at("rmdir", path), (const char *path), path)
FAILING(symlink, fails_at("link", to), (const char *from, const char *to), from, to)
FAILING(chmod, fails_at("chmod", path), (const char *path, mode_t mode), path, mode)
FAILING(fchmod, fails_on("chmod", NULL, fd), (int fd, mode_t mode), fd, mode)
FAILING(chown, fails_at("chown", path), (const char *path, uid_t user, gid_t group), path, user, group)
FAILING(fchown, fails_on("chown", NULL, fd), (int fd, uid_t user, gid_t group), fd, user, group)
FAILING(scandir64, fails_at("list", path),
  (const char *path, struct dirent64 ***into, int (*filter)(const struct dirent64 *), int (*order)(const struct dirent64 **, const struct dirent64 **)),
  path, into, filter, order)
char *mkdtemp(char *pattern) { return fails_at("mkdir", pattern) ? NULL : NEXT(mkdtemp)(pattern); }
DIR *opendir(const char *path) { return fails_at("list", path) ? NULL : NEXT(opendir)(path); }

static const char *family_of(int family) { return family == AF_UNIX ? "unix" : "tcp"; }

FAILING(socket, fails("socket", family_of(family)), (int family, int type, int protocol), family, type, protocol)
FAILING(bind, fails("bind", family_of(to.__sockaddr__->sa_family)), (int fd, __CONST_SOCKADDR_ARG to, socklen_t size), fd, to, size)
FAILING(connect, fails("connect", family_of(to.__sockaddr__->sa_family)), (int fd, __CONST_SOCKADDR_ARG to, socklen_t size), fd, to, size)
FAILING(listen, fails("listen", "-"), (int fd, int backlog), fd, backlog)
FAILING(accept4, fails("accept", "-"), (int fd, __SOCKADDR_ARG from, socklen_t *size, int flags), fd, from, size, flags)
FAILING(getifaddrs, fails("getifaddrs", "-"), (struct ifaddrs **into), into)

/* The event loop of a new thread. */
FAILING(epoll_create1, fails("epoll_create", "-"), (int flags), flags)

int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *), void *argument) {
  return fails("thread", "-") ? errno : NEXT(pthread_create)(thread, attributes, run, argument);
}
