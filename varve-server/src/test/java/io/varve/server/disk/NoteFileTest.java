// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.FileStat;
import io.varve.server.disk.NoteFile.Note;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NoteFileTest {
  @TempDir Path folder;

  private NoteFile create() throws IOException {
    return NoteFile.create(folder.resolve("notes"), Long.MAX_VALUE);
  }

  private long allocated() throws IOException {
    return FileStat.of(folder.resolve("notes")).blocks() * 512;
  }

  /// @param covers so many notes were made before it began
  private record Flush(long turn, int covers) {}

  /// Flushes overlap, and end in any order or never.
  @SeededTest(5)
  void allThatNoFlushHasCoveredIsLeftInOrder(RandomGenerator random) throws IOException {
    Path file = folder.resolve("notes");
    List<Note> made = new ArrayList<>();
    List<Flush> flushes = new ArrayList<>();
    int durable = 0;
    try (NoteFile notes = create()) {
      for (int step = 0; step < 300; step++) {
        int kind = random.nextInt(3);
        if (kind == 0) {
          for (int i = random.nextInt(300); i > 0; i--) {
            Note note = new Note(made.size(), random.nextLong(NoteFile.MOST_BYTES / 200), 7, step);
            if (notes.add(note, notes.turns())) {
              made.add(note);
            }
          }
        } else if (kind == 1 || flushes.isEmpty()) {
          flushes.add(new Flush(notes.turn(), made.size()));
        } else {
          Flush ended = flushes.remove(random.nextInt(flushes.size()));
          notes.flushed(ended.turn);
          durable = Math.max(durable, ended.covers);
        }

        List<Note> left = NoteFile.read(file);

        assertThat(left.size()).isGreaterThanOrEqualTo(made.size() - durable);
        assertThat(left).isEqualTo(made.subList(made.size() - left.size(), made.size()));
      }
    }
  }

  @Test
  void twoFullHalvesTakeNoMoreBeforeAFlush() throws IOException {
    Note large = new Note(0, NoteFile.MOST_BYTES, 0, 0);
    try (NoteFile notes = create()) {
      assertThat(
              List.of(
                  notes.add(large, 0),
                  notes.add(large, 0),
                  notes.add(large, 1),
                  notes.add(large, 1)))
          .containsExactly(true, false, true, false);
      assertThat(notes.turns()).isEqualTo(1);

      notes.flushed(notes.turn());

      assertThat(List.of(notes.add(large, 1), notes.add(large, 2))).containsExactly(false, true);
    }
  }

  @Test
  void aNoteFromBeforeAFlushIsRefused() throws IOException {
    try (NoteFile notes = create()) {
      long seen = notes.turns();
      notes.flushed(notes.turn());

      assertThat(notes.add(new Note(0, 512, -1, 0), seen)).isFalse();
    }
  }

  /// The notes of a thousand clones lie in `/run`.
  @Test
  void aNewOneTakesNextToNoRoom() throws IOException {
    create().close();

    assertThat(allocated()).isLessThan(300 << 10);
  }

  @Test
  void aFlushFreesTheRoomOfManyNotes() throws IOException {
    try (NoteFile notes = create()) {
      for (int round = 0; round < 3; round++) {
        for (int i = 0; i < 50_000; i++) {
          notes.add(new Note(i, 512, -1, round), notes.turns());
        }
        assertThat(NoteFile.read(folder.resolve("notes"))).hasSize(50_000);
        assertThat(allocated()).isGreaterThan(2 << 20);

        notes.flushed(notes.turn());

        assertThat(allocated()).isLessThan(1 << 20);
      }
    }
  }

  @Test
  void withLessRoomForACopyAFlushIsDueSooner() throws IOException {
    try (NoteFile notes = NoteFile.create(folder.resolve("notes"), 8 << 20)) {
      notes.add(new Note(0, 3 << 20, 0, 0), 0);
      assertThat(notes.isDue()).isFalse();

      notes.add(new Note(0, 1 << 20, 0, 0), 0);
      assertThat(notes.isDue()).isTrue();
    }
  }

  /// The program may be upgraded between a kill and the next start.
  @Test
  void halvesOfAnotherLengthAreRead() throws IOException {
    int half = 40_000 * 48;
    ByteBuffer bytes = ByteBuffer.allocate(64 + 2 * half).putLong(3).putLong(2).putLong(99);
    bytes.position(64).putLong(3).putLong(10).putLong(11).putLong(12).putInt(1);
    bytes.position(64 + half + 48).putLong(2).putLong(20).putLong(21).putLong(-1).putInt(0);

    Path file = Files.write(folder.resolve("notes"), bytes.array());

    assertThat(NoteFile.read(file))
        .containsExactly(new Note(20, 21, -1, 0), new Note(10, 11, 12, 1));
    assertThat(NoteFile.lastAlive(file)).isEqualTo(99);
  }
}
