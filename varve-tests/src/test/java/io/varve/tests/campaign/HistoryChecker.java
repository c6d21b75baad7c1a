// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import io.varve.tests.campaign.History.Change;
import io.varve.tests.campaign.History.Listing;
import io.varve.tests.campaign.History.Read;
import io.varve.tests.campaign.History.Write;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;

/// Finds what a cluster must never do, whichever faults it met. No rule depends on real time, or on
/// a request being answered.
final class HistoryChecker {
  enum Kind {
    LOST_WRITE,
    /// A block contains data that had not been written to it.
    WRONG_DATA,
    LOST_OPERATION,
    TWO_WRITERS
  }

  record Violation(Kind kind, String evidence) {}

  private record Block(String disk, int index) {}

  private final Map<Block, List<Write>> writes;

  /// For each disk, the first acknowledged write of each writer.
  private final Map<String, TreeMap<Integer, Write>> firstWrites = new HashMap<>();

  private final List<Violation> violations = new ArrayList<>();

  private HistoryChecker(List<Write> all) {
    writes =
        all.stream()
            .collect(Collectors.groupingBy(write -> new Block(write.disk(), write.block())));
    for (Write write : all) {
      if (isDurable(write)) {
        firstWrites
            .computeIfAbsent(write.disk(), _ -> new TreeMap<>())
            .merge(write.writer(), write, (a, b) -> a.end() < b.end() ? a : b);
      }
    }
  }

  static List<Violation> check(History history) {
    List<Write> writes = history.events(Write.class);
    HistoryChecker checker = new HistoryChecker(writes);
    // An isolated host may still acknowledge writes into its cache, but never a flush.
    writes.stream()
        .filter(HistoryChecker::isDurable)
        .forEach(write -> checker.requireCurrentWriter(write, "was acknowledged"));
    for (Read read : history.events(Read.class)) {
      for (int block = 0; block < read.blocks().size(); block++) {
        checker.checkBlock(read, block);
      }
    }
    List<Change> changes = history.events(Change.class);
    history.events(Listing.class).forEach(listing -> checker.checkListing(listing, changes));
    return checker.violations;
  }

  private static boolean isDurable(Write write) {
    return write.flushed() && write.end() != History.NEVER;
  }

  private void report(Kind kind, String format, Object... arguments) {
    violations.add(new Violation(kind, format.formatted(arguments)));
  }

  /// Once a writer has written, no write that an earlier writer begins may have an effect.
  private void requireCurrentWriter(Write write, String effect) {
    firstWrites
        .getOrDefault(write.disk(), new TreeMap<>())
        .tailMap(write.writer(), false)
        .values()
        .stream()
        .filter(successor -> successor.end() < write.start())
        .findFirst()
        .ifPresent(
            successor -> report(Kind.TWO_WRITERS, "%s %s after %s", write, effect, successor));
  }

  private void checkBlock(Read read, int block) {
    long found = read.blocks().get(block);
    List<Write> candidates =
        writes.getOrDefault(new Block(read.disk(), block), List.of()).stream()
            .filter(write -> write.start() < read.end())
            .toList();
    if (found != History.ZEROS) {
      Write source =
          candidates.stream().filter(write -> write.number() == found).findFirst().orElse(null);
      if (source == null) {
        report(Kind.WRONG_DATA, "block %d of %s contains %d", block, read.image(), found);
        return;
      }
      requireCurrentWriter(source, "is in " + read.image());
    }
    candidates.stream()
        .filter(write -> isDurable(write) && write.end() < read.start() && write.number() > found)
        .max(Comparator.comparingLong(Write::number))
        .ifPresent(
            lost -> report(Kind.LOST_WRITE, "%s has %d instead of %s", read.image(), found, lost));
  }

  private void checkListing(Listing listing, List<Change> changes) {
    Map<String, Change> creates = new HashMap<>();
    Map<String, List<Change>> deletes = new HashMap<>();
    for (Change change : changes) {
      if (change.start() < listing.end() && change.creates()) {
        creates.put(change.name(), change);
      } else if (change.start() < listing.end()) {
        deletes.computeIfAbsent(change.name(), _ -> new ArrayList<>()).add(change);
      }
    }
    for (String name : listing.names()) {
      if (!creates.containsKey(name)) {
        report(Kind.WRONG_DATA, "%s is listed, but was never created", name);
      }
      deletes.getOrDefault(name, List.of()).stream()
          .filter(delete -> delete.end() < listing.start())
          .forEach(delete -> report(Kind.LOST_OPERATION, "%s is listed after %s", name, delete));
    }
    for (Change create : creates.values()) {
      if (create.end() < listing.start()
          && !deletes.containsKey(create.name())
          && !listing.names().contains(create.name())) {
        report(Kind.LOST_OPERATION, "%s is missing at %d", create, listing.start());
      }
    }
  }
}
