// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import static java.nio.file.attribute.PosixFilePermission.OWNER_WRITE;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmStorage;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.storage.FileKey;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Turns the files of one device into a tree of layers, and decides which files are moved.
final class VmDiskPlanner {
  /// The name of the state at the time of the adoption.
  static final String ADOPTED = "adopted";

  /// A layer whose time is not final.
  private static final class State {
    final UUID id;
    final SourceImage image;
    final @Nullable State parent;
    @Nullable String internalId;
    String name = "";
    String description = "";

    /// False if `when` is only the modification time of a file.
    boolean recorded = true;

    long when;

    State(UUID id, SourceImage image, @Nullable State parent) {
      this.id = id;
      this.image = image;
      this.parent = parent;
    }
  }

  private final Context context;
  private final long instant;
  private final SourceTree tree;
  private final ForeignSnapshots foreign;
  private final Set<String> names;
  private final List<State> states = new ArrayList<>();
  private final Map<SourceImage, String> kept = new LinkedHashMap<>();
  private @Nullable StoredBase stored;

  /// The files that [#stored] replaces.
  private List<SourceImage> reused = List.of();

  /// @param instant the time of the adoption, which is the same for all disks
  /// @param reserved names that the VM's snapshots already have
  VmDiskPlanner(
      Context context,
      SourceTree tree,
      ForeignSnapshots foreign,
      long instant,
      Set<String> reserved) {
    this.instant = instant;
    this.context = context;
    this.tree = tree;
    this.foreign = foreign;
    this.names = new HashSet<>(foreign.names());
    names.addAll(reserved);
  }

  /// Decides which files stay where they are. The backing files of such a file stay too, so that it
  /// can still be opened.
  ///
  /// @param shared files that something else reads, each with the reason
  void keep(Path folder, boolean copy, Map<FileKey, String> shared) throws IOException {
    for (SourceImage image : tree.images().reversed()) {
      String own = copy ? "a copy was requested" : reasonToKeep(folder, image, shared);
      if (own != null) {
        kept.put(image, own);
      }
      SourceImage base = image.base();
      if (base != null && kept.containsKey(image)) {
        kept.put(base, "it backs " + image.file());
      }
    }
  }

  private @Nullable String reasonToKeep(Path folder, SourceImage image, Map<FileKey, String> shared)
      throws IOException {
    if (image.isLayer()) {
      return image.needsConversion();
    }
    Path file = image.file();
    String other = shared.get(FileKey.of(file));
    if (other != null) {
      return other;
    }
    if (!LayerTransfer.isOnFileSystemOf(file, folder)) {
      return "it is not on the pool's file system";
    }
    if (Files.getAttribute(file, "unix:nlink") instanceof Integer links && links > 1) {
      return "it has hard links";
    }
    boolean writable = Files.getPosixFilePermissions(file).contains(OWNER_WRITE);
    // Vagrant and Terraform keep their base volumes writable, and next to the overlays.
    if (!writable || (!image.equals(tree.top()) && tree.snapshotIn(image) == null)) {
      return "it may be a template";
    }
    return image.needsConversion();
  }

  /// Looks for the highest base image of which a pool has a copy. Call it after [#keep].
  ///
  /// @param compare see [StoredBase#find]
  @Nullable StoredBase reuse(PoolDirectory poolDir, boolean compare) throws IOException {
    for (SourceImage image = tree.top().base(); image != null; image = image.base()) {
      List<SourceImage> chain = chainOf(image);
      if (kept.containsKey(image) && isPlainBase(chain)) {
        stored = StoredBase.find(context, poolDir, image, compare).orElse(null);
        if (stored != null) {
          reused = chain;
          chain.forEach(kept::remove);
          break;
        }
      }
    }
    return stored;
  }

  private static List<SourceImage> chainOf(SourceImage top) {
    return Stream.iterate(top, Objects::nonNull, SourceImage::base).toList();
  }

  /// True if none of these files has a snapshot of the VM, and all other files are backed by the
  /// first.
  private boolean isPlainBase(List<SourceImage> chain) throws IOException {
    for (SourceImage image : tree.images()) {
      boolean fits =
          chain.contains(image)
              ? !image.isLayer()
                  && tree.snapshotIn(image) == null
                  && image.internalSnapshots().isEmpty()
              : chainOf(image).contains(chain.getFirst());
      if (!fits) {
        return false;
      }
    }
    return true;
  }

  /// The files that are copied, each with the reason.
  Map<SourceImage, String> kept() {
    return kept;
  }

  VmDiskPlan plan(String vm, String diskName, boolean running) throws IOException {
    boolean mirrored = running && kept.containsKey(tree.top());
    Map<SourceImage, State> present = new HashMap<>();
    State last = null;
    LayerRow shared = stored == null ? null : stored.layer();
    if (shared != null) {
      State state = new State(shared.id(), reused.getFirst(), null);
      state.when = shared.frozenMillis();
      present.put(state.image, state);
    }
    for (SourceImage image : tree.images()) {
      if (backsLayer(image) || reused.contains(image)) {
        continue;
      }
      SourceImage base = image.base();
      State parent = addInternal(image, base == null ? null : present.get(base));
      boolean top = image.equals(tree.top());
      State state = top && mirrored ? parent : addFile(image, parent);
      if (top) {
        last = state;
      } else {
        present.put(image, Objects.requireNonNull(state));
      }
    }
    orderTimes();
    VmDisk device = tree.drive().disk();
    return new VmDiskPlan(
        vm,
        device.device(),
        device.file(),
        context.newId(),
        diskName,
        context.newId(),
        last == null ? null : last.id,
        mirrored,
        Math.max(context.now(), last == null ? 0 : last.when + 1),
        states.stream().map(this::frozen).toList(),
        shared == null ? null : shared.id(),
        shared == null ? null : shared.family());
  }

  /// The layers of another disk become a single snapshot, because the lower ones may be retired.
  boolean backsLayer(SourceImage image) throws IOException {
    for (SourceImage other : tree.images()) {
      if (image.equals(other.base()) && other.isLayer()) {
        return true;
      }
    }
    return false;
  }

  /// Adds the snapshots inside a file, and returns the state that the file descends from. Without a
  /// record, a snapshot follows the previous one; its content is the same on any parent.
  private @Nullable State addInternal(SourceImage image, @Nullable State base) throws IOException {
    Map<String, State> byName = new HashMap<>();
    State previous = base;
    State current = null;
    for (InternalSnapshot inside : image.internalSnapshots()) {
      VmStorage.Snapshot record = foreign.internal(inside.name(), tree.drive().disk().device());
      State parent = record == null ? previous : byName.getOrDefault(record.parent(), previous);
      State state = new State(context.newId(), image, parent);
      state.internalId = inside.id();
      if (record == null || isNamed(foreign.nameOf(record))) {
        state.name = FreeNames.derive(inside.name(), names);
        state.when = inside.takenAt().toEpochMilli();
      } else {
        describe(state, record);
        current = record.current() ? state : current;
      }
      states.add(state);
      byName.put(inside.name(), state);
      previous = state;
    }
    return current == null ? previous : current;
  }

  private boolean isNamed(String name) {
    return states.stream().anyMatch(state -> state.name.equals(name));
  }

  private State addFile(SourceImage image, @Nullable State parent) throws IOException {
    State state = new State(context.newId(), image, parent);
    VmStorage.Snapshot record = tree.snapshotIn(image);
    if (image.equals(tree.top())) {
      state.name = FreeNames.derive(ADOPTED, names);
      state.when = instant;
    } else if (record != null) {
      describe(state, record);
    } else {
      String file = image.isLayer() ? "base" : String.valueOf(image.file().getFileName());
      state.name = FreeNames.derive(file.replaceFirst("\\.(qcow2?|img|raw|disk)$", ""), names);
      state.when = Files.getLastModifiedTime(image.file()).toMillis();
      state.recorded = false;
    }
    states.add(state);
    return state;
  }

  private void describe(State state, VmStorage.Snapshot record) {
    state.name = foreign.nameOf(record);
    state.description = record.description();
    state.when = record.taken().toEpochMilli();
  }

  /// Makes each layer newer than its parent. Recorded times take precedence over those of files.
  private void orderTimes() {
    for (State state : states.reversed()) {
      State parent = state.parent;
      if (parent != null && !parent.recorded) {
        parent.when = Math.min(parent.when, state.when - 1);
      }
    }
    for (State state : states) {
      State parent = state.parent;
      state.when = Math.max(state.when, parent == null ? 1 : parent.when + 1);
    }
  }

  private VmDiskPlan.Frozen frozen(State state) {
    State parent = state.parent;
    return new VmDiskPlan.Frozen(
        state.id,
        parent == null ? null : parent.id,
        state.image.file(),
        state.internalId,
        !kept.containsKey(state.image),
        state.name,
        context.newId(),
        state.when,
        state.description);
  }
}
