// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.vm.TimelineSource;
import io.varve.api.vm.TimelineState;
import io.varve.api.vm.VmTimeline;
import io.varve.engine.CancelledException;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.history.Descent;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.Histories;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaState;
import io.varve.image.words.ShellWord;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.machine.VmResults;
import io.varve.ops.peer.Destinations;
import io.varve.ops.peer.ReplicaLinks;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The states of one VM, merged from its pools and its destinations.
final class Timeline {
  private final OperationContext context;
  private final VmView vm;
  private final Histories histories;
  private final List<Entry> entries = new ArrayList<>();
  private final Map<UUID, Entry> byId = new HashMap<>();
  private final List<TimelineSource> sources = new ArrayList<>();

  /// The ids of the entries that each place has, oldest first.
  private final List<List<String>> sequences = new ArrayList<>();

  /// A state at one destination.
  record Copy(Destination from, ReplicaInventory inventory, ReplicaState state) {}

  /// @param state as its nearest place has it
  private record Entry(Histories.State state, SequencedMap<String, Copy> copies) {
    boolean isLocal() {
      return state.stored() == null;
    }

    String id() {
      return "#" + state.ids().getFirst();
    }
  }

  /// @param only the one destination to read, which must answer; null for all of the VM's
  Timeline(OperationContext context, VmView vm, @Nullable String only) throws IOException {
    this.context = context;
    this.vm = vm;
    this.histories = context.internals().restores().histories();
    sequences.add(histories.local(vm).stream().map(state -> entry(state).id()).toList());
    if (only != null) {
      read(place(only));
    } else {
      destinations().forEach(this::tryToRead);
    }
  }

  private static Destination place(String text) {
    Destination to = Destinations.parse(text);
    return to.withoutDisk();
  }

  /// Nearest first, each with whether this home follows it.
  private Map<Destination, Boolean> destinations() {
    Map<Destination, Boolean> all =
        new TreeMap<>(
            Comparator.comparing(Destination::isRepository)
                .thenComparing(to -> !to.isLocalPool())
                .thenComparing(Destination::toString));
    List<String> disks = VmResults.disksInPools(vm);
    // An unreadable pool is reported as a destination, or as a problem of the VM.
    for (CopyView copy : context.varve().copies().list((_, _) -> {})) {
      if (disks.contains(copy.disk())) {
        all.merge(place(copy.to()), copy.following(), Boolean::logicalOr);
      }
    }
    return all;
  }

  private void tryToRead(Destination from, boolean followed) {
    boolean ssh = from.isRemotePool();
    if (ssh && !followed) {
      // A pool is not trusted with a host to connect to.
      sources.add(
          new TimelineSource(
              from.toString(),
              "this host does not update it automatically",
              "List its states: varve replica vms " + ShellWord.of(from.toString())));
      return;
    }
    try {
      read(from);
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException | ApiException e) {
      Problem problem = Problems.of(e);
      sources.add(
          new TimelineSource(
              from.toString(),
              problem.detail(),
              ssh && !(e instanceof ApiException)
                  ? "Check the host. If this key may only send, select the read key:"
                      + " VARVE_SSH_READ='ssh -T -i FILE'"
                  : problem.cure()));
    }
  }

  private void read(Destination from) throws IOException {
    if (from.isRepository()) {
      RepositoryAccess.listWithSaved(context, from.name()).forEach(each -> add(from, each));
    } else {
      try (ReplicaReader reader = ReplicaLinks.read(context, from, true)) {
        add(from, reader.list());
      }
    }
    sources.add(new TimelineSource(from.toString(), null, null));
  }

  private void add(Destination from, ReplicaInventory inventory) {
    List<String> sequence = new ArrayList<>();
    for (Histories.State state : histories.stored(vm, inventory)) {
      Entry entry = entry(state);
      entry.copies.put(
          from.toString(), new Copy(from, inventory, Objects.requireNonNull(state.stored())));
      sequence.add(entry.id());
    }
    sequences.add(sequence);
  }

  private Entry entry(Histories.State state) {
    Entry entry =
        state.ids().stream().map(byId::get).filter(Objects::nonNull).findFirst().orElse(null);
    if (entry == null) {
      entry = new Entry(state, new LinkedHashMap<>());
      entries.add(entry);
    }
    for (UUID id : state.ids()) {
      byId.putIfAbsent(id, entry);
    }
    return entry;
  }

  VmTimeline result() {
    Map<String, Long> uses =
        entries.stream()
            .collect(Collectors.groupingBy(each -> each.state.name(), Collectors.counting()));
    List<TimelineState> states = new ArrayList<>();
    for (Entry each : Descent.merge(entries, Entry::id, sequences, entry -> entry.state.taken())) {
      String name = each.state.name();
      String selector = each.isLocal() || uses.getOrDefault(name, 0L) == 1 ? name : each.id();
      states.add(
          new TimelineState(
              name,
              selector,
              each.state.taken(),
              each.isLocal(),
              List.copyOf(each.copies.keySet()),
              each.state.ids().getFirst()));
    }

    return new VmTimeline(vm.name(), states, sources);
  }

  /// The nearest copy of a state; null if all destinations have answered, and none has it.
  @Nullable Copy find(String selector) {
    return copies(selector).stream().findFirst().orElse(null);
  }

  /// All copies of a state, nearest first.
  List<Copy> copies(String selector) {
    List<Entry> found =
        entries.stream()
            .filter(each -> !each.copies.isEmpty())
            .filter(each -> each.state.name().equals(selector) || each.id().equals(selector))
            .toList();
    if (found.size() > 1) {
      throw new RefusedException(
          ProblemCode.CONFLICT,
          "%s@%s fits several states".formatted(vm.name(), selector),
          found.stream()
              .map(each -> "%s@%s (of %s)".formatted(vm.name(), each.id(), each.state.taken()))
              .collect(Collectors.joining(", ", "Name one of: ", ".")));
    }
    if (!found.isEmpty()) {
      return List.copyOf(found.getFirst().copies.values());
    }
    for (TimelineSource source : sources) {
      if (source.problem() != null) {
        throw new NotFoundException(
            ProblemCode.SNAPSHOT_NOT_FOUND,
            "VM '%s' has no snapshot '%s', and %s was not searched: %s"
                .formatted(vm.name(), selector, source.to(), source.problem()),
            Objects.requireNonNullElse(source.cure(), ""));
      }
    }
    return List.of();
  }
}
