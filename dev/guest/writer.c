// SPDX-License-Identifier: Apache-2.0
// Writes numbered blocks for as long as the guest runs: number n to the first disk, then to the
// second, then n + 1. io.varve.testkit.GuestBlocks reads them and must agree on the layout.
//
//   writer RING NAP FILE...   RING blocks of 4 KiB in each file are used, a power of two;
//                             NAP microseconds pass between two numbers
//
// Each write is durable before the next one begins, unless the environment has "lazy".
//
// With "turn=first" and "turn=second", two guests whose second serial ports are connected write each
// number in that order, each after the other's write is durable.
#define _GNU_SOURCE
#include <fcntl.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

enum { BLOCK = 4096, WORDS = BLOCK / 8, MOST_FILES = 8 };

static const uint64_t MAGIC = 0x5652415645424c4bu;
static uint32_t remainders[256];

static void prepare_crc32(void) {
  for (uint32_t byte = 0; byte < 256; byte++) {
    uint32_t rest = byte;
    for (int bit = 0; bit < 8; bit++) {
      rest = (rest & 1) ? 0xEDB88320u ^ (rest >> 1) : rest >> 1;
    }
    remainders[byte] = rest;
  }
}

static uint32_t crc32(const void *bytes, size_t length) {
  uint32_t crc = 0xFFFFFFFFu;
  for (const uint8_t *at = bytes, *end = at + length; at < end; at++) {
    crc = remainders[(crc ^ *at) & 0xFF] ^ (crc >> 8);
  }
  return ~crc;
}

// Every sector of the block depends on the number, so that a torn write shows.
static void fill(uint64_t *block, uint64_t number, uint64_t disk, uint64_t ring) {
  block[0] = MAGIC;
  block[1] = number;
  block[2] = disk;
  block[3] = ring;
  for (int i = 4; i < WORDS - 1; i++) {
    block[i] = (number + i) * 0x9E3779B97F4A7C15u;
  }
  block[WORDS - 1] = crc32(block, BLOCK - 8);
}

// Neighbours in time lie apart on the disk. The factor is odd: each place of the ring is used.
static off_t place(uint64_t number, uint64_t ring) {
  return (off_t)(number * 2654435761u % ring) * BLOCK;
}

// The last number in a file, 0 if there is none.
static uint64_t last_number(int file, uint64_t ring) {
  static uint64_t piece[64 * WORDS] __attribute__((aligned(BLOCK)));
  uint64_t last = 0;
  for (off_t at = 0; at < (off_t)ring * BLOCK; at += sizeof piece) {
    ssize_t length = pread(file, piece, sizeof piece, at);
    for (uint64_t *block = piece; (char *)block < (char *)piece + length; block += WORDS) {
      if (block[0] == MAGIC && block[1] > last) last = block[1];
    }
  }
  return last;
}

static uint64_t microseconds(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000u + now.tv_nsec / 1000u;
}

static int open_peer(void) {
  struct termios settings;
  int peer = open("/dev/ttyS1", O_RDWR | O_NOCTTY);
  if (peer < 0 || tcgetattr(peer, &settings) != 0) {
    printf("cannot open the second serial port: %m\n");
    exit(1);
  }
  cfmakeraw(&settings);
  tcsetattr(peer, TCSAFLUSH, &settings);
  return peer;
}

// Sends the low byte of the number written, until the peer has sent that of the awaited one. The
// peer misses what is sent before it has opened its port.
static void take_turn(int peer, uint8_t written, uint8_t awaited) {
  struct pollfd input = {.fd = peer, .events = POLLIN};
  for (uint8_t heard; write(peer, &written, 1) == 1;) {
    for (uint64_t again = microseconds() + 500000; microseconds() < again;) {
      if (poll(&input, 1, 500) > 0 && read(peer, &heard, 1) == 1 && heard == awaited) return;
    }
  }
  printf("cannot reach the other guest: %m\n");
  exit(1);
}

int main(int count, char **words) {
  static uint64_t block[WORDS] __attribute__((aligned(BLOCK)));
  uint64_t ring = strtoull(words[1], NULL, 10), number = UINT64_MAX, told = 0, slowest = 0;
  useconds_t nap = strtoul(words[2], NULL, 10);
  int files = count - 3, file[MOST_FILES];
  int mode = O_RDWR | O_CREAT | O_DIRECT | (getenv("lazy") ? 0 : O_DSYNC);
  prepare_crc32();
  setvbuf(stdout, NULL, _IOLBF, 0);
  for (int i = 0; i < files; i++) {
    file[i] = open(words[3 + i], mode, 0600);
    if (file[i] < 0) {
      printf("cannot open %s: %m\n", words[3 + i]);
      return 1;
    }
    // A number that reached only the first disk is written again.
    uint64_t last = last_number(file[i], ring);
    if (last < number) number = last;
  }
  const char *turn = getenv("turn");
  int peer = turn ? open_peer() : -1;
  printf("writing after %lu\n", number);
  for (;;) {
    if (turn) take_turn(peer, number, number + (strcmp(turn, "second") == 0));
    number++;
    for (int i = 0; i < files; i++) {
      fill(block, number, i, ring);
      uint64_t before = microseconds();
      if (pwrite(file[i], block, BLOCK, place(number, ring)) != BLOCK) {
        printf("lost number %lu on disk %d: %m\n", number, i);
        return 1;
      }
      uint64_t took = microseconds() - before;
      if (took > slowest) slowest = took;
    }
    uint64_t now = microseconds();
    if (now - told >= 100000) {
      if (getenv("times")) printf("slowest %lu\n", slowest);
      printf("wrote %lu\n", number);
      told = now;
      slowest = 0;
    }
    if (nap) usleep(nap);
  }
}
