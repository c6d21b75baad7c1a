// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;

/// What the clients of a cluster requested and what they were told, on one logical clock.
/// Thread-safe.
final class History {
  /// The end of a request that failed or was never answered. It may take effect at any later time.
  static final long NEVER = Long.MAX_VALUE;

  /// In [Read#blocks]: the block contains zeros.
  static final long ZEROS = 0;

  /// In [Read#blocks]: the block is torn, or contains another block's data.
  static final long GARBAGE = -1;

  sealed interface Event {}

  /// @param writer numbered in the order in which the writers of a disk were started
  /// @param number unique, and higher than that of every earlier write
  /// @param flushed the acknowledgement promises that the write is durable
  record Write(
      String disk, int writer, int block, long number, boolean flushed, long start, long end)
      implements Event {}

  /// The content of a disk at some moment between `start` and `end`. For a snapshot or a clone,
  /// these are the times of the operation that created it.
  ///
  /// @param image the disk, snapshot or clone that was read
  /// @param blocks the number of the write that each block contains
  record Read(String disk, String image, List<Long> blocks, long start, long end)
      implements Event {}

  /// The creation or deletion of a snapshot or clone. Names are never reused.
  record Change(boolean creates, String name, long start, long end) implements Event {}

  /// All snapshots and clones, as one host listed them.
  record Listing(Set<String> names, long start, long end) implements Event {}

  /// A fault or a command's output, for whoever reads the history of a failed run.
  record Note(String text, Instant at, long time) implements Event {}

  private final AtomicLong clock = new AtomicLong();
  private final List<Event> events = new ArrayList<>();

  /// Returns a time that is later than all earlier ones.
  long now() {
    return clock.incrementAndGet();
  }

  synchronized void add(Event event) {
    events.add(event);
  }

  /// Also prints it, because a run takes minutes.
  void note(String text) {
    Note note = new Note(text, Instant.now(), now());
    add(note);
    System.out.printf("%tT %s%n", note.at().toEpochMilli(), text);
  }

  synchronized <E extends Event> List<E> events(Class<E> type) {
    return events.stream().filter(type::isInstance).map(type::cast).toList();
  }

  void save(Path file) throws IOException {
    Files.write(file, events(Event.class).stream().map(Event::toString).toList());
  }
}
