// SPDX-License-Identifier: Apache-2.0
// Checks from inside the guest that a disk returns what was written to it. Exits at the first error.
//
//   checker PROCESSES DISK   each process uses 2 MiB of the disk, from 16 MiB on
//
// It prints "checked ROUNDS of SIZE" whenever every process has made progress.
//
// A block that was read is verified only just before its buffer is used again. The guest's
// processors never write to those buffers, so a migration or a memory snapshot that misses the
// device's writes is noticed too.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { BLOCK = 4096, WORDS = BLOCK / 8, BLOCKS = 512, BUFFERS = 256, MOST = 16, START = 16 << 20 };

static uint64_t word(uint64_t version, int index) {
  return (version + index) * 0x9E3779B97F4A7C15u;
}

static void fail(const char *what, off_t at) {
  printf("checker: %s at %ld\n", what, (long)at);
  exit(1);
}

static void run(int disk, off_t start, volatile uint64_t *rounds) {
  static uint64_t out[WORDS] __attribute__((aligned(BLOCK)));
  static uint64_t in[BUFFERS][WORDS] __attribute__((aligned(BLOCK)));
  static uint64_t stored[BLOCKS], expected[BUFFERS];
  static off_t from[BUFFERS];
  srandom(start);
  for (uint64_t round = 1;; round++) {
    int block = random() % BLOCKS, other = random() % BLOCKS, buffer = round % BUFFERS;
    stored[block] = (uint64_t)start << 16 ^ round << 9;
    for (int i = 0; i < WORDS; i++) out[i] = word(stored[block], i);
    off_t at = start + (off_t)block * BLOCK;
    if (pwrite(disk, out, BLOCK, at) != BLOCK) fail("write error", at);
    if (round % 64 == 0 && fdatasync(disk) != 0) fail("flush error", at);

    for (int i = 0; expected[buffer] && i < WORDS; i++) {
      if (in[buffer][i] != word(expected[buffer], i)) fail("wrong data", from[buffer]);
    }
    if (!stored[other]) other = block;
    expected[buffer] = stored[other];
    from[buffer] = start + (off_t)other * BLOCK;
    if (pread(disk, in[buffer], BLOCK, from[buffer]) != BLOCK) fail("read error", from[buffer]);
    *rounds = round;
    usleep(2000);
  }
}

int main(int count, char **words) {
  int processes = count == 3 ? atoi(words[1]) : 0;
  if (processes < 1 || processes > MOST) fail("bad arguments", 0);
  setvbuf(stdout, NULL, _IOLBF, 0);
  int disk = open(words[2], O_RDWR | O_DIRECT);
  if (disk < 0) fail("cannot open the disk", 0);
  volatile uint64_t *rounds = mmap(0, BLOCK, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  for (int i = 0; i < processes; i++) {
    if (fork() == 0) run(disk, START + (off_t)i * BLOCKS * BLOCK, &rounds[i]);
  }
  for (uint64_t told = 0; waitpid(-1, NULL, WNOHANG) == 0; usleep(100000)) {
    uint64_t least = UINT64_MAX;
    for (int i = 0; i < processes; i++) least = rounds[i] < least ? rounds[i] : least;
    if (least > told) printf("checked %lu of %ld\n", least, (long)lseek(disk, 0, SEEK_END));
    told = least;
  }
  return 1;
}
