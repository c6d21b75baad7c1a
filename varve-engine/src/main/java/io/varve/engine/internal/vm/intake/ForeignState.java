// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.intake;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.drift.Drift;
import io.varve.engine.internal.access.drift.LayerHeaders;
import io.varve.engine.internal.store.pool.BackingName;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.model.NodeRole;
import io.varve.engine.vm.VmStorage;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// One disk of a snapshot that another program has taken.
///
/// @param inside null if it is the content of `file`
/// @param record null for an internal snapshot that libvirt does not know
record ForeignState(
    Drift drift,
    Path file,
    String format,
    @Nullable InternalSnapshot inside,
    VmStorage.@Nullable Snapshot record) {
  String name() {
    return record != null ? record.name() : Objects.requireNonNull(inside).name();
  }

  Instant taken() {
    return record != null ? record.taken() : Objects.requireNonNull(inside).takenAt();
  }

  /// The VM state of a compute snapshot that Varve has taken itself, while the pool had no quorum.
  Optional<SavedVmState> ownState(Context context) throws IOException {
    return inside == null || record != null
        ? Optional.empty()
        : new VmStates(context).of(ComputeSnapshots.idOf(drift.disk().disk(), inside));
  }

  /// A repeated intake recognizes its own snapshots by this.
  UUID id() {
    return id(
        drift.disk().disk().id(),
        record != null ? name() : name() + "/" + Objects.requireNonNull(inside).id(),
        taken());
  }

  static UUID id(UUID disk, String name, Instant taken) {
    return UUID.nameUUIDFromBytes(
        (disk + " " + taken + " " + name).getBytes(StandardCharsets.UTF_8));
  }

  /// The states in the files of a device, oldest first.
  ///
  /// libvirt keeps a record after a block commit has merged its overlay away. Its file then has
  /// later writes, and is no snapshot.
  ///
  /// @param records parents first
  static List<ForeignState> of(
      Context context, Drift drift, String format, List<VmStorage.Snapshot> records)
      throws IOException {
    Path top = drift.device().file().toRealPath();
    List<Path> chain = format.equals("qcow2") ? BackingName.chain(top) : List.of(top);
    Map<VmStorage.Snapshot, VmStorage.Member> members = new LinkedHashMap<>();
    records.forEach(record ->
        record.disks().stream()
            .filter(each -> each.device().equals(drift.device().device()))
            .forEach(each -> members.put(record, each)));
    Set<Path> known = new HashSet<>(chain);
    for (VmStorage.Member member : members.values()) {
      known.addAll(existing(Optional.ofNullable(member.file()).stream().toList()));
    }
    // Of two records for one file, the newer one is valid.
    Map<Path, ForeignState> external = new LinkedHashMap<>();
    Set<Path> images = new LinkedHashSet<>(existing(List.of(drift.activeFile())));
    images.addAll(format.equals("qcow2") ? chain.reversed() : List.of());
    for (Map.Entry<VmStorage.Snapshot, VmStorage.Member> each : members.entrySet()) {
      VmStorage.Member member = each.getValue();
      for (Path file : existing(Optional.ofNullable(member.file()).stream().toList())) {
        boolean branch =
            !images.contains(file)
                && BackingName.chain(file).stream()
                    .skip(1)
                    .limit(1)
                    .anyMatch(external::containsKey);
        Set<Path> successors = new HashSet<>(existing(member.overlays()));
        for (Map.Entry<VmStorage.Snapshot, VmStorage.Member> child : members.entrySet()) {
          if (each.getKey().name().equals(child.getKey().parent())) {
            successors.addAll(
                existing(Optional.ofNullable(child.getValue().file()).stream().toList()));
          }
        }
        // Any other overlay on the file shows that a commit has changed it.
        boolean covered =
            chain.indexOf(file) > 0
                ? successors.contains(chain.get(chain.indexOf(file) - 1))
                : images.contains(file)
                    && !Collections.disjoint(existing(member.overlays()), known);
        if (branch) {
          images.add(file);
        }
        if (!member.internal()
            && !file.equals(top)
            && !isFrozen(context, file)
            && (branch || covered)) {
          external.put(file, new ForeignState(drift, file, member.format(), null, each.getKey()));
        }
      }
    }
    List<ForeignState> states = new ArrayList<>(external.values());
    for (Path file : images) {
      if (LayerHeaders.hasSnapshots(file) && !isFrozen(context, file)) {
        states.addAll(internal(drift, file, members));
      }
    }
    states.sort(
        Comparator.comparing(ForeignState::taken)
            .thenComparingInt(state -> state.record == null ? 0 : records.indexOf(state.record)));
    return states;
  }

  private static List<ForeignState> internal(
      Drift drift, Path file, Map<VmStorage.Snapshot, VmStorage.Member> members)
      throws IOException {
    List<ForeignState> states = new ArrayList<>();
    Set<String> names = new HashSet<>();
    try (Qcow2Layer image = LayerFiles.openToInspect(file)) {
      for (InternalSnapshot inside : image.snapshots().list()) {
        // QEMU also finds the first of a name.
        boolean first = names.add(inside.name());
        states.add(
            new ForeignState(
                drift,
                file,
                "qcow2",
                inside,
                members.entrySet().stream()
                    .filter(each ->
                        first
                            && each.getValue().internal()
                            && each.getKey().name().equals(inside.name()))
                    .map(Map.Entry::getKey)
                    .findFirst()
                    .orElse(null)));
      }
    }
    return states;
  }

  private static List<Path> existing(List<Path> files) throws IOException {
    List<Path> real = new ArrayList<>();
    for (Path file : files) {
      if (Files.exists(file)) {
        real.add(file.toRealPath());
      }
    }
    return real;
  }

  static boolean isFrozen(Context context, Path file) throws IOException {
    LayerRow layer = new OwnFiles(context).layer(file);
    return layer != null && layer.role() != NodeRole.ACTIVE;
  }
}
