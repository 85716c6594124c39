/**
 * A disk with a hiccup: a preloaded library that lets one read, or one sync, of a database fail
 * with EIO. It can also let every sync hang, fail or take a given time, while a file exists.
 */
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'

const SOURCE = String.raw`
#define _GNU_SOURCE
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int is_struck(const char *what, int fd, int *seen) {
  const char *at = getenv(what);
  char link[64], name[4096];
  if (at == NULL) return 0;
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t length = readlink(link, name, sizeof name - 1);
  if (length < 4) return 0;
  name[length] = 0;
  if (strstr(name, ".db") == NULL) return 0;
  return ++*seen == atoi(at);
}

ssize_t pread64(int fd, void *bytes, size_t count, off_t at) {
  static int seen;
  if (is_struck("EIO_AT_READ", fd, &seen)) { errno = EIO; return -1; }
  return syscall(SYS_pread64, fd, bytes, count, at);
}

static long long now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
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
  const char *failure = getenv("SYNC_FAILS_WHILE");
  if (failure != NULL && access(failure, F_OK) == 0) { errno = EIO; return -1; }
  if (is_struck("EIO_AT_SYNC", fd, &seen)) { errno = EIO; return -1; }
  return syscall(number, fd);
}

int fsync(int fd) { return sync_once(fd, SYS_fsync); }
int fdatasync(int fd) { return sync_once(fd, SYS_fdatasync); }
`

export const CAN_COMPILE_SHIM: boolean =
  process.platform === 'linux' && spawnSync('cc', ['--version']).status === 0

/** Path of the compiled library; `undefined` where there is no C compiler, or no Linux. */
export function compileShim(directory: string): string | undefined {
  if (!CAN_COMPILE_SHIM) return undefined
  const [source, library] = [join(directory, 'shim.c'), join(directory, 'shim.so')]
  writeFileSync(source, SOURCE)
  const { status } = spawnSync('cc', ['-shared', '-fPIC', '-o', library, source])
  return status === 0 ? library : undefined
}
