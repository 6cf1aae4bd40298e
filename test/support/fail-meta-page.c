/*
 * When preloaded into a server (LD_PRELOAD), this library fails writes to the meta page of the
 * base tree while the file FAIL_WHILE exists. LMDB treats that as fatal for its environment.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <unistd.h>

static int is_meta_page(int file, size_t count, off_t offset) {
  char link[64], path[4096];
  if (count >= 4096 || offset >= 8192) return 0;
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  ssize_t length = readlink(link, path, sizeof path - 1);
  if (length < 0) return 0;
  path[length] = 0;
  return strstr(path, "/base.mdb") != NULL;
}

ssize_t pwrite64(int file, const void *bytes, size_t count, off_t offset) {
  static ssize_t (*next)(int, const void *, size_t, off_t);
  if (next == NULL) next = dlsym(RTLD_NEXT, "pwrite64");
  const char *while_there = getenv("FAIL_WHILE");
  if (is_meta_page(file, count, offset) && while_there && access(while_there, F_OK) == 0) {
    errno = EIO;
    return -1;
  }
  return next(file, bytes, count, offset);
}
