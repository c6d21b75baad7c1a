// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.DamagedException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.disk.integrity.StateFileChecksums;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.model.Consistency;
import io.varve.engine.replica.ReplicaState;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// Describes VM states to a peer, and validates the descriptions that come from one.
final class StateOffers {
  private static final int MAX_ENTRIES = 256;
  private static final Pattern FILE_NAME = Pattern.compile("definition|memory|file-[\\w.-]{1,200}");

  /// Three of these fit into a line, at nine encoded bytes for a character.
  private static final int MAX_TEXT = 512;

  private static final long MAX_MEMORY = 1L << 50;

  private StateOffers() {}

  /// Finds a snapshot in the peer's terms.
  @FunctionalInterface
  interface Members {
    ReplicaState.@Nullable Member of(StateRecord.Member member);
  }

  /// A stored state with all of its files. Disks that `members` does not find are listed as
  /// missing.
  static ReplicaState of(SavedVmState state, Members members) throws IOException {
    StateRecord record = state.record();
    List<ReplicaState.Member> disks = new ArrayList<>();
    List<String> missing = new ArrayList<>(state.missingDisks());
    for (StateRecord.Member each : record.disks()) {
      ReplicaState.Member found = members.of(each);
      if (found == null) {
        missing.add(each.device());
      } else {
        disks.add(found);
      }
    }
    return new ReplicaState(
        record.id(),
        record.vm(),
        record.name(),
        Instant.ofEpochMilli(record.takenMillis()),
        record.asked(),
        Objects.requireNonNullElse(record.reached(), Consistency.CRASH),
        record.program(),
        disks,
        missing,
        sizes(state),
        record.vmId());
  }

  /// Like [#of], and lists lost firmware files as empty, so that a reader finds the damage in
  /// [#copy]. A state that lacks one of its snapshots has given up its files on purpose.
  static ReplicaState listed(SavedVmState state, Members members) throws IOException {
    ReplicaState offer = of(state, members);
    Map<String, Long> files = new TreeMap<>(offer.files());
    if (offer.disks().size() == state.record().disks().size()
        && files.containsKey(ReplicaState.DEFINITION)) {
      recordedFiles(state).forEach(name -> files.putIfAbsent(name, 0L));
    }
    return new ReplicaState(
        offer.id(),
        offer.vm(),
        offer.name(),
        offer.taken(),
        offer.asked(),
        offer.reached(),
        offer.program(),
        offer.disks(),
        offer.missingDisks(),
        files,
        offer.vmId());
  }

  private static List<String> recordedFiles(SavedVmState state) {
    return state.record().files().stream()
        .map(file -> ReplicaState.FILE + file.name())
        .filter(FILE_NAME.asMatchPredicate())
        .toList();
  }

  /// The size of each file of a state, by its name.
  static Map<String, Long> sizes(SavedVmState state) throws IOException {
    Map<String, Long> files = new TreeMap<>();
    for (Map.Entry<String, Path> each : state.contents().entrySet()) {
      files.put(each.getKey(), Files.size(each.getValue()));
    }
    return files;
  }

  /// Refuses a state that [#read] could not read back, because a listing with it would fail for
  /// every backup in the pool.
  static void requireListable(ReplicaState state) {
    List<String> texts = new ArrayList<>(state.missingDisks());
    state.disks().forEach(member -> texts.add(member.device()));
    int entries = texts.size() + state.files().size();
    texts.addAll(List.of(state.vm(), state.name(), Objects.toString(state.program(), "")));
    if (entries > MAX_ENTRIES || texts.stream().anyMatch(text -> text.length() > MAX_TEXT)) {
      throw unlistable(
          state,
          "a VM state may have %d disks and files, and names of %d characters"
              .formatted(MAX_ENTRIES, MAX_TEXT));
    }
    state
        .files()
        .forEach((file, size) -> {
          if (!FILE_NAME.matcher(file).matches()) {
            throw unlistable(state, "the name of its file '%s' is not allowed".formatted(file));
          }
          if (size > maxSize(file)) {
            throw unlistable(
                state, "its file '%s' has more than %d MiB".formatted(file, maxSize(file) >> 20));
          }
        });
  }

  private static RefusedException unlistable(ReplicaState state, String reason) {
    return new RefusedException(
        ProblemCode.DAMAGED_STREAM,
        "%.64s@%.64s cannot be replicated: %s".formatted(state.vm(), state.name(), reason),
        "Change the VM accordingly, and delete that VM snapshot at the source.");
  }

  /// The part of a state that concerns some of its disks. Memory is useless without all of them.
  static ReplicaState limited(
      ReplicaState state, Predicate<ReplicaState.Member> keep, boolean memory) {
    List<String> missing = new ArrayList<>(state.missingDisks());
    state.disks().stream().filter(keep.negate()).forEach(each -> missing.add(each.device()));
    Map<String, Long> files = new TreeMap<>(state.files());
    if (!memory || !missing.isEmpty()) {
      files.remove(ReplicaState.MEMORY);
    }
    return new ReplicaState(
        state.id(),
        state.vm(),
        state.name(),
        state.taken(),
        state.asked(),
        state.reached(),
        state.program(),
        state.disks().stream().filter(keep).toList(),
        missing,
        files,
        state.vmId());
  }

  /// @throws NotFoundException if the state has no such file
  static void copy(
      Context context, SavedVmState state, String name, boolean writable, OutputStream out)
      throws IOException {
    Path file = state.contents().get(name);
    if (file == null
        && recordedFiles(state).contains(name)
        && state.contents().containsKey(ReplicaState.DEFINITION)) {
      throw new DamagedException(
          ProblemCode.CORRUPT_IMAGE,
          "the state of %s@%s has lost its file '%s'"
              .formatted(state.record().vm(), state.record().name(), name),
          "Choose another snapshot.");
    }
    if (file == null) {
      throw new NotFoundException(
          ProblemCode.FILE_NOT_FOUND,
          "the state of %s@%s has no file '%s'"
              .formatted(state.record().vm(), state.record().name(), name),
          "Choose another snapshot.");
    }
    StateFileChecksums.copy(context, state, file, writable, out);
  }

  static void write(WireProtocol wire, ReplicaState state) throws IOException {
    requireListable(state);
    wire.line(
        "state",
        state.id(),
        state.vm(),
        state.name(),
        state.taken().toEpochMilli(),
        state.asked(),
        state.reached(),
        Objects.requireNonNullElse(state.program(), ""),
        state.disks().size() + state.missingDisks().size() + state.files().size(),
        state.vmId());
    for (ReplicaState.Member member : state.disks()) {
      wire.line("member", member.disk(), member.snapshot(), member.device());
    }
    for (String device : state.missingDisks()) {
      wire.line("missing", device);
    }
    for (Map.Entry<String, Long> file : state.files().entrySet()) {
      wire.line("file", file.getKey(), file.getValue());
    }
  }

  /// @param first the `state` line
  static ReplicaState read(WireProtocol wire, Words first) throws IOException {
    List<ReplicaState.Member> disks = new ArrayList<>();
    List<String> missing = new ArrayList<>();
    Map<String, Long> files = new TreeMap<>();
    for (long left = first.number(8, MAX_ENTRIES); left > 0; left--) {
      Words line = wire.words();
      switch (line.keyword()) {
        case "member" -> disks.add(new ReplicaState.Member(line.name(1), line.id(2), line.text(3)));
        case "missing" -> missing.add(line.text(1));
        case "file" -> files.put(line.raw(1), line.number(2, maxSize(line)));
        default -> throw line.invalid();
      }
    }
    if (disks.isEmpty()
        || disks.stream().map(ReplicaState.Member::snapshot).distinct().count() < disks.size()) {
      throw first.invalid();
    }
    return new ReplicaState(
        first.id(1),
        first.text(2),
        first.text(3),
        first.time(4),
        first.parse(5, Consistency::valueOf),
        first.parse(6, Consistency::valueOf),
        first.textOrNull(7),
        disks,
        missing,
        files,
        first.idOrNull(9));
  }

  private static long maxSize(Words file) {
    if (!FILE_NAME.matcher(file.raw(1)).matches()) {
      throw file.invalid();
    }
    return maxSize(file.raw(1));
  }

  private static long maxSize(String file) {
    return switch (file) {
      case ReplicaState.DEFINITION -> ReplicaState.MAX_DEFINITION_BYTES;
      case ReplicaState.MEMORY -> MAX_MEMORY;
      default -> ReplicaState.MAX_FILE_BYTES;
    };
  }
}
