// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import io.varve.backup.Backup;
import io.varve.backup.BackupDates;
import io.varve.backup.BackupList;
import io.varve.backup.Manifest;
import io.varve.backup.Repository;
import io.varve.engine.history.Chronology;
import io.varve.engine.history.Revert;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Restores.State;
import io.varve.engine.replica.ReplicaReader;
import io.varve.image.words.ShellWord;
import io.varve.ops.OperationContext;
import io.varve.ops.host.HostSource.Vm;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.protection.VmEvents;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.BiFunction;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Selects the state of each VM of an open source: the one that the VM was on at the requested
/// time, or the last one that it took together with its group. For one thread.
final class StateSelection {
  private final OperationContext context;
  private final String source;
  private final @Nullable Instant before;
  private final List<Candidate> candidates = new ArrayList<>();

  /// The latest settings of each VM, and those of each selected state.
  private final List<HostSettings> settings = new ArrayList<>();

  private static final class Candidate {
    final StateHistory history;
    final Function<State, Vm> reader;
    Vm vm;

    Candidate(Vm vm, StateHistory history, Function<State, Vm> reader) {
      this.vm = vm;
      this.history = history;
      this.reader = reader;
    }

    /// Null if none is early enough, or if it cannot be read.
    @Nullable State state() {
      Restores.Point point = vm.stored().point();
      return point == null ? null : history.find(vm.selector(), point.taken());
    }

    void select(State state, String note) {
      vm = reader.apply(state).withNotes(vm.notes()).withNotes(List.of(note));
    }

    void note(String text) {
      vm = vm.withNotes(List.of(text));
    }
  }

  /// @param before null for the latest states
  StateSelection(OperationContext context, String source, @Nullable Instant before) {
    this.context = context;
    this.source = source;
    this.before = before;
  }

  /// Such as `@monday of 2027-01-04T08:00:00Z`.
  static String describe(String snapshot, Instant taken) {
    return "@%s of %s".formatted(snapshot, seconds(taken));
  }

  private static String describe(State state) {
    return describe(state.name(), state.taken());
  }

  static Instant seconds(Instant time) {
    return time.truncatedTo(ChronoUnit.SECONDS);
  }

  void addReplicas(ReplicaReader reader) {
    Restores restores = context.internals().restores();
    for (Restores.Stored each : restores.survey(reader, source, before)) {
      boolean tooNew = each.point() == null && each.problem() == null;
      Vm vm = tooNew ? Vm.tooNew(each) : Vm.of(each, each.selector(), each.cloneDepth());
      add(
          new Candidate(
              vm,
              StateHistory.of(each.history(), vm.settings()),
              state ->
                  Vm.of(
                      restores.reselect(reader, source, each, state),
                      state.selector(),
                      each.cloneDepth())));
    }
  }

  void addBackups(Repository repository, BackupList list) {
    list.histories().forEach(history -> addBackups(repository, history));
  }

  /// @param history of one VM or disk, oldest first
  private void addBackups(Repository repository, List<Backup> history) {
    Backup last = history.getLast();
    HostSettings latest = HostSettings.parseOrNull(last.manifest().settings());
    Stream.ofNullable(latest).forEach(settings::add);
    BiFunction<Restores.Stored, Backup, Vm> describe =
        (stored, backup) -> {
          boolean isClone = backup.manifest().disks().stream().anyMatch(Manifest.Disk::isClone);
          Vm vm = Vm.of(stored, backup.id(), isClone ? 1 : 0);
          return backup.equals(last) ? vm : vm.keepingHistory(latest, context);
        };
    Function<State, Vm> reader =
        state -> {
          Backup backup =
              history.stream()
                  .filter(each -> each.id().equals(state.selector()))
                  .findFirst()
                  .orElseThrow();
          return describe.apply(survey(repository, backup).getFirst(), backup);
        };
    Backup selected = before == null ? last : select(history, before);
    // The settings of a long history are parsed only if they can change the selection.
    StateHistory states =
        StateHistory.of(
            before != null || (latest != null && latest.group() != null) ? history : List.of(last));
    for (Restores.Stored each : survey(repository, selected == null ? last : selected)) {
      add(
          new Candidate(
              selected == null ? Vm.tooNew(each) : describe.apply(each, selected), states, reader));
    }
  }

  private List<Restores.Stored> survey(Repository repository, Backup backup) {
    // Closing this reader would close the repository.
    return context.internals().restores().survey(repository.reader(List.of(backup)), source, null);
  }

  private @Nullable Backup select(List<Backup> history, Instant time) {
    Chronology.Choice<Backup> choice =
        new BackupDates(history, context.clock().instant()).before(time);
    choice.warnings(Backup::label).forEach(context::warn);
    return choice.state();
  }

  private void add(Candidate candidate) {
    State newest = candidate.state();
    if (before != null && newest != null) {
      followReverts(candidate, newest, before);
    }
    Stream.ofNullable(candidate.vm.settings()).forEach(settings::add);
    candidates.add(candidate);
  }

  private static void followReverts(Candidate candidate, State newest, Instant time) {
    StateHistory history = candidate.history;
    State current = history.current(newest, time);
    if (newest.equals(current)) {
      if (newest.abandoned() && history.lastRevert(newest, Instant.MAX) == null) {
        candidate.note(
            "a revert has discarded %s, and the source does not record whether that was before the selected time"
                .formatted(describe(newest)));
      }
      return;
    }
    Revert revert = Objects.requireNonNull(history.lastRevert(newest, time));
    String note =
        "a revert had discarded %s by %s".formatted(describe(newest), seconds(revert.at()));
    if (current == null) {
      candidate.vm = Vm.tooNew(candidate.vm.stored()).withNotes(List.of(note));
    } else {
      candidate.select(current, note);
    }
  }

  List<String> names() {
    return candidates.stream().map(each -> each.vm.name()).toList();
  }

  /// The VMs with these names. The others do not affect the instant of a group.
  List<Vm> result(Predicate<String> included, OtherDrives others) {
    List<Candidate> all =
        candidates.stream().filter(each -> included.test(each.vm.name())).toList();
    Map<List<String>, List<Candidate>> groups = new LinkedHashMap<>();
    for (Candidate each : all) {
      markIfDeleted(each);
      HostSettings own = each.vm.settings();
      if (own != null && own.group() != null && each.state() != null && !each.vm.isDeleted()) {
        groups.computeIfAbsent(List.of(own.host(), own.group()), _ -> new ArrayList<>()).add(each);
      }
    }
    groups.values().stream().filter(group -> group.size() > 1).forEach(StateSelection::align);
    return all.stream()
        .map(each -> each.vm.withNotes(others.notes(each.vm, each.history)))
        .toList();
  }

  /// A snapshot after the deletion shows that the domain was defined again.
  private void markIfDeleted(Candidate candidate) {
    HostSettings own = candidate.vm.settings();
    Restores.Point point = candidate.vm.stored().point();
    if (own == null || point == null) {
      return;
    }
    Instant time = before == null ? Instant.MAX : before;
    Instant lastSeen =
        candidate.history.states().stream()
            .map(State::taken)
            .filter(taken -> !taken.isAfter(time))
            .max(Comparator.naturalOrder())
            .orElse(point.taken());
    settings.stream()
        .filter(each -> each.host().equals(own.host()))
        .flatMap(each -> each.eventsOrNone().deleted().stream())
        .filter(each -> each.domain().equals(own.domain()))
        .map(VmEvents.Deletion::at)
        .filter(at -> at.isAfter(lastSeen) && !at.isAfter(time))
        .min(Comparator.naturalOrder())
        .ifPresent(at -> {
          candidate.vm = candidate.vm.deletedBy(at);
          candidate.note(
              "it had been deleted by %s, so it gets neither a start nor autostart; to leave it out, add --except %s"
                  .formatted(seconds(at), ShellWord.of(candidate.vm.name())));
        });
  }

  private static void align(List<Candidate> group) {
    List<State> selected =
        group.stream().map(Candidate::state).map(Objects::requireNonNull).toList();
    List<State> common =
        GroupInstant.find(group.stream().map(each -> each.history).toList(), selected).orElse(null);
    String names = group.stream().map(each -> each.vm.name()).collect(Collectors.joining(", "));
    for (int i = 0; i < group.size(); i++) {
      Candidate member = group.get(i);
      if (common == null) {
        member.note(
            "the group %s is not from one instant: the source has no common snapshot within %d days of its newest one"
                .formatted(names, GroupInstant.LONGEST_STEP_BACK.toDays()));
      } else if (!common.get(i).equals(selected.get(i))) {
        member.select(
            common.get(i),
            "the group %s comes from one instant, so the newer %s is not used"
                .formatted(names, describe(selected.get(i))));
      }
    }
  }
}
