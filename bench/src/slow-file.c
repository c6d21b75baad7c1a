// SPDX-License-Identifier: Apache-2.0
// Mounts a file over itself with FUSE, so that each read and write takes a fixed time and up to 128
// run at once. A loop device with direct I/O turns it into a disk whose rate shows the queue depth.
// SIGUSR1 turns the delay on and SIGUSR2 turns it off. Needs root; exits when it is unmounted.
//   slow-file FILE MICROSECONDS
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

enum { THREADS = 128, LONGEST = 1 << 20 };
static int file, fuse;
static long delay, size;
static volatile sig_atomic_t slow;

static void toggle(int signal) { slow = signal == SIGUSR1; }

static void reply(const struct fuse_in_header *in, int error, const void *body, size_t length) {
  struct fuse_out_header out = {sizeof out + length, -error, in->unique};
  if (writev(fuse, (struct iovec[]){{&out, sizeof out}, {(void *)body, length}}, 2) < 0) perror("reply");
}

static void *serve(void *unused) {
  char *buffer = malloc(2 * LONGEST), *body = buffer + sizeof(struct fuse_in_header);
  struct fuse_in_header *in = (void *)buffer;
  while (read(fuse, buffer, 2 * LONGEST) > 0) {
    if (in->opcode == FUSE_INIT) {
      struct fuse_init_out out = {
          .major = 7, .minor = 31, .max_background = 1024, .congestion_threshold = 1024,
          .flags = FUSE_ASYNC_READ | FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES,
          .max_write = LONGEST, .max_pages = LONGEST / 4096};
      reply(in, 0, &out, sizeof out);
    } else if (in->opcode == FUSE_GETATTR) {
      struct fuse_attr_out out = {.attr_valid = 3600, .attr = {.ino = 1, .size = size, .mode = S_IFREG | 0600, .nlink = 1}};
      reply(in, 0, &out, sizeof out);
    } else if (in->opcode == FUSE_OPEN) {
      reply(in, 0, &(struct fuse_open_out){0}, sizeof(struct fuse_open_out));
    } else if (in->opcode == FUSE_READ) {
      struct fuse_read_in *what = (void *)body;
      if (slow) usleep(delay);
      ssize_t done = pread(file, body, what->size, what->offset);
      reply(in, done < 0 ? errno : 0, body, done < 0 ? 0 : done);
    } else if (in->opcode == FUSE_WRITE) {
      struct fuse_write_in *what = (void *)body;
      if (slow) usleep(delay);
      ssize_t done = pwrite(file, what + 1, what->size, what->offset);
      reply(in, done < 0 ? errno : 0, &(struct fuse_write_out){done, 0}, done < 0 ? 0 : sizeof(struct fuse_write_out));
    } else if (in->opcode != FUSE_FORGET && in->opcode != FUSE_INTERRUPT) {
      reply(in, ENOSYS, NULL, 0);
    }
  }
  return unused;
}

int main(int count, char **words) {
  char options[99];
  if (count != 3) return 2;
  delay = atol(words[2]);
  signal(SIGUSR1, toggle);
  signal(SIGUSR2, toggle);
  file = open(words[1], O_RDWR);
  fuse = open("/dev/fuse", O_RDWR);
  size = lseek(file, 0, SEEK_END);
  snprintf(options, sizeof options, "fd=%d,rootmode=100000,user_id=0,group_id=0", fuse);
  if (size < 0 || mount("slow-file", words[1], "fuse", 0, options)) return perror("slow-file"), 1;
  for (int i = 1; i < THREADS; i++) pthread_create(&(pthread_t){0}, NULL, serve, NULL);
  serve(NULL);
}
