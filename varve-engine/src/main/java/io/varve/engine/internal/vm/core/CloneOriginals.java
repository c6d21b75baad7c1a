// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.ServedFiles;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.mirror.Placeholder;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.serve.VhostSockets;
import io.varve.engine.view.VmTemplates.Setup;
import io.varve.engine.vm.NonFileDisk;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.SnapshotDefinition;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmCopy;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Finds the disks of a VM's clone: those that the record of its snapshot lists. Without a record,
/// they are the VM's current disks.
record CloneOriginals(
    Context context,
    VmConnector connector,
    ServedFiles servedFiles,
    VmDisks disks,
    VmSnapshots states,
    SeedDisks seeds) {

  /// A VM's disks by device, while they are being collected.
  private static final class Layout {
    final Map<String, ResolvedDisk> cloned = new LinkedHashMap<>();

    /// Read-only disks and media, which a clone shares with its original.
    final Map<String, ResolvedDisk> shared = new LinkedHashMap<>();

    final Set<String> left = new LinkedHashSet<>();
    final Map<UUID, String> protocols = new HashMap<>();
    final Map<UUID, String> snapshotNames = new HashMap<>();
    final List<String> warnings = new ArrayList<>();
    @Nullable SavedVmState state;

    /// Those of the definition in `state`; null unless a clone can get that.
    @Nullable List<VmDisk> drives;

    List<ResolvedDisk> all() {
      return Stream.concat(cloned.values().stream(), shared.values().stream()).toList();
    }

    Optional<String> deviceOf(ResolvedDisk disk) {
      return Stream.concat(cloned.entrySet().stream(), shared.entrySet().stream())
          .filter(each -> each.getValue().disk().id().equals(disk.disk().id()))
          .map(Map.Entry::getKey)
          .findFirst();
    }
  }

  /// A call to a stored definition.
  interface DefinitionCall<T> {
    T run(StoredVm stored) throws VmException;
  }

  /// @param snapshot null for the current disks
  CloneOriginal find(String vm, @Nullable String snapshot, Setup setup) throws IOException {
    RegisteredVm known = connector.catalog().require(vm);
    Layout now = known.isMirrored() ? mirrored(known) : disks.steady().of(vm, () -> current(vm));
    RegisteredVm entry = connector.catalog().require(vm);
    Layout layout = snapshot == null ? now : inSnapshot(entry, now, snapshot);
    if (layout.cloned.containsKey(VmBackup.NO_DISK)) {
      throw Placeholder.refusal(vm, "cloned");
    }
    List<ResolvedDisk> inPools = layout.all();
    SnapshotDefinition definition = definition(layout, setup);

    // The original's seed may have passwords, and cloud-init might prefer it to the clone's.
    Set<String> replaced = setup.seeds() != null ? findSeeds(vm, layout, definition) : Set.of();
    layout.left.removeAll(replaced);
    if (layout.cloned.isEmpty()) {
      throw VmDisks.noneInPools(vm, List.of());
    }
    Map<String, String> served = new LinkedHashMap<>();
    layout.cloned.forEach((device, disk) -> {
      String protocol = layout.protocols.get(disk.disk().id());
      if (protocol != null) {
        served.put(device, protocol);
      }
    });
    return new CloneOriginal(
        entry,
        layout.cloned,
        inPools,
        layout.left,
        served,
        replaced,
        layout.snapshotNames,
        definition,
        layout.warnings);
  }

  /// It names the original's layers, which the driver replaces with those of each clone.
  private @Nullable SnapshotDefinition definition(Layout layout, Setup setup) throws IOException {
    SavedVmState state = layout.state;
    String text =
        state == null ? null : setup.resume() ? state.definition() : state.bootDefinition();
    if (state == null || text == null || layout.drives == null) {
      return null;
    }
    DefinitionRevert.requireIntact(context, state, layout.all());
    Map<String, Path> layers = new HashMap<>();
    for (Map<String, ResolvedDisk> each : List.of(layout.cloned, layout.shared)) {
      each.forEach((device, disk) -> {
        // The clone of a mirrored VM reads the original's own image.
        if (layout.cloned.containsKey(device) || MirrorRow.of(context, disk.disk()).isEmpty()) {
          layers.put(device, disk.poolDir().file(Layers.active(context, disk.disk())));
        }
      });
    }
    return new SnapshotDefinition(
        text,
        layers,
        DefinitionRevert.trust(context, state, layout.all(), false, setup.restricted()));
  }

  private Layout current(String name) throws IOException {
    Layout layout = new Layout();
    try (VmSession session = connector.hypervisor(name)) {
      RunningVm vm = session.vm();
      for (VmDisk disk : servedFiles.withLocal(vm)) {
        ResolvedDisk found = disks.disk(disk);
        if (found != null) {
          (disk.writable() ? layout.cloned : layout.shared).put(disk.device(), found);
        } else if (disk.writable()) {
          connector.catalog().requirePools(name);
          disks.requireOutside(name, disk);
          layout.left.add(disk.device());
        }
      }
      for (ServedDisk disk : vm.served()) {
        ResolvedDisk found = layout.cloned.get(disk.device());
        if (found != null) {
          layout.protocols.put(found.disk().id(), disk.isVhost() ? VhostSockets.PROTOCOL : "nbd");
        } else if (disk.writable()) {
          layout.left.add(disk.device());
        }
      }
      vm.nonFileDisks().stream()
          .filter(NonFileDisk::writable)
          .forEach(disk -> layout.left.add(disk.device()));
    } catch (VmGoneException _) {
      // Plain QEMU that is off. This fails if one of its disks has been deleted or renamed.
      disks.found(disks.of(name)).forEach(disk -> layout.cloned.put(disk.address(), disk));
    }
    return layout;
  }

  /// The mirrors as of the last pull.
  private Layout mirrored(RegisteredVm entry) throws IOException {
    Machine machine = disks.look(entry.name());
    Layout layout = new Layout();
    machine.excluded().forEach(disk -> layout.left.add(disk.device()));
    new VmMembership(context)
        .mirrors(entry)
        .forEach((device, mirror) -> {
          boolean readOnly =
              machine.devices().stream()
                  .anyMatch(each -> each.device().equals(device) && !each.writable());
          (readOnly ? layout.shared : layout.cloned).put(device, mirror);
        });
    return layout;
  }

  private Layout inSnapshot(RegisteredVm entry, Layout now, String snapshot) throws IOException {
    SavedVmState state = findState(entry.name(), now.all(), snapshot);
    if (state == null) {
      states.coverage(entry.name(), List.copyOf(now.cloned.values()), snapshot);
      return now;
    }

    Layout then = new Layout();
    String definition = state.bootDefinition();
    then.state = state;
    if (definition != null && entry.hasDefinition()) {
      then.drives = VmConnector.factory(entry.guestAddress()).drives(definition).orElse(null);
    }
    Set<String> writable =
        definition == null || now.shared.isEmpty()
            ? Set.of()
            : withDefinition(entry, Set.<String>of(), stored -> stored.writableDisks(definition));
    for (StateRecord.Member member : state.record().disks()) {
      addMember(entry.name(), snapshot, member, writable, now, then);
    }
    state.missingDisks().forEach(device -> addLost(then, device, "was not copied with it"));

    then.left.addAll(now.left);
    for (Map.Entry<String, ResolvedDisk> each : now.cloned.entrySet()) {
      String device = each.getKey();
      ResolvedDisk disk = each.getValue();
      if (then.deviceOf(disk).isPresent()) {
        continue;
      }
      if (then.cloned.containsKey(device)) {
        then.left.add(disk.address());
      } else {
        then.left.add(device);
      }
    }
    then.left.removeAll(then.cloned.keySet());

    // A VM migrates only if all its disks are served.
    if (!now.cloned.isEmpty() && now.protocols.size() == now.cloned.size()) {
      String protocol = now.protocols.values().iterator().next();
      then.cloned.values().forEach(disk -> then.protocols.put(disk.disk().id(), protocol));
    }
    then.protocols.putAll(now.protocols);
    return then;
  }

  /// @param writable the devices that were writable in the snapshot
  private void addMember(
      String vm,
      String snapshot,
      StateRecord.Member member,
      Set<String> writable,
      Layout now,
      Layout then)
      throws IOException {
    // A promoted clone has taken over the snapshots of its source.
    ResolvedDisk disk = null;
    for (ResolvedDisk each : now.all()) {
      disk = states.nameOf(each, member.snapshot()).isPresent() ? each : disk;
    }
    disk = disk == null ? diskOf(member).orElse(null) : disk;
    if (disk == null && context.read(tx -> tx.pool(member.pool())).isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "disk %s of %s@%s is in a pool that is not available"
              .formatted(member.device(), vm, snapshot),
          "Add that pool, or use a token that includes it.");
    }

    String current = disk == null ? null : now.deviceOf(disk).orElse(null);
    String name = disk == null ? null : states.nameOf(disk, member.snapshot()).orElse(null);
    String device = member.device();
    if (disk == null || (name == null && current == null)) {
      addLost(then, device, "has been deleted");
      return;
    }
    // Plain QEMU that is off has no device names.
    if (device.isEmpty() || disk.address().equals(current)) {
      device = Objects.requireNonNullElse(current, disk.address());
    }
    if (device.equals(current) && now.shared.containsKey(device) && !writable.contains(device)) {
      then.shared.put(device, disk);
    } else if (name != null) {
      then.cloned.put(then.cloned.containsKey(device) ? disk.address() : device, disk);
      then.snapshotNames.put(disk.disk().id(), name);
    } else {
      throw lacks(vm, disk, snapshot);
    }
  }

  private static void addLost(Layout layout, String device, String reason) {
    String label = device.isEmpty() ? "A disk" : "Disk " + device;
    layout.warnings.add("%s of the snapshot %s, so the clone lacks it.".formatted(label, reason));
    if (!device.isEmpty()) {
      layout.left.add(device);
    }
  }

  private Optional<ResolvedDisk> diskOf(StateRecord.Member member) {
    return context.read(tx ->
        tx.disk(member.disk())
            .flatMap(disk ->
                tx.pool(disk.pool()).map(pool -> new ResolvedDisk(new PoolDirectory(pool), disk))));
  }

  /// A disk that came from another VM may have a snapshot of the same name, so the VM's own record
  /// takes precedence. Another VM's counts only if all current disks have its name.
  private @Nullable SavedVmState findState(String vm, List<ResolvedDisk> current, String snapshot)
      throws IOException {
    UUID id = connector.catalog().id(vm).orElse(null);
    Predicate<SavedVmState> own =
        state ->
            state.record().vmId() == null
                ? state.record().vm().equals(vm)
                : state.record().vmId().equals(id);
    List<SavedVmState> found = states.states(current, snapshot);
    for (SavedVmState state : found) {
      if (own.test(state)) {
        return state;
      }
    }
    // The VM may have none of the snapshot's disks any more.
    for (SavedVmState state : new LinkedHashSet<>(states.byMember().values())) {
      if (id != null && id.equals(state.record().vmId()) && isNamed(state, snapshot)) {
        return state;
      }
    }
    for (SavedVmState state : found) {
      // A restored VM has the records of its original.
      if (state.isReceived()) {
        return state;
      }
    }
    return states.state(current, snapshot).filter(state -> coversAll(state, current)).orElse(null);
  }

  private static boolean coversAll(SavedVmState state, List<ResolvedDisk> current) {
    List<UUID> members = state.record().disks().stream().map(StateRecord.Member::disk).toList();
    return current.stream().allMatch(disk -> members.contains(disk.disk().id()));
  }

  private boolean isNamed(SavedVmState state, String snapshot) throws IOException {
    for (StateRecord.Member member : state.record().disks()) {
      ResolvedDisk disk = diskOf(member).orElse(null);
      // A replica keeps the VM's ID in the records that it receives.
      if (disk != null
          && !state.isReceived()
          && state.isOfWholeVm()
          && states.nameOf(disk, member.snapshot()).filter(snapshot::equals).isPresent()) {
        return true;
      }
    }
    return false;
  }

  private static NotFoundException lacks(String vm, ResolvedDisk disk, String snapshot) {
    return new NotFoundException(
        ProblemCode.SNAPSHOT_NOT_FOUND,
        "disk '%s' of VM '%s' has no snapshot '%s'".formatted(disk.address(), vm, snapshot),
        "List its snapshots: varve vm show " + vm);
  }

  /// Returns the devices that have a seed, and removes them from those to clone.
  private Set<String> findSeeds(String vm, Layout layout, @Nullable SnapshotDefinition definition)
      throws IOException {
    Set<String> found = new LinkedHashSet<>();
    for (Map.Entry<String, ResolvedDisk> disk : layout.cloned.entrySet()) {
      if (seeds.isSeed(disk.getValue())) {
        found.add(disk.getKey());
      }
    }
    layout.cloned.keySet().removeAll(found);
    // The seed may have been ejected since. Another definition gets only the original's media.
    if (layout.drives != null && definition != null && definition.trust().skipsAllowList()) {
      for (VmDisk drive : layout.drives) {
        if (!drive.writable() && Files.exists(drive.file()) && seeds.isSeed(drive.file())) {
          found.add(drive.device());
        }
      }
    }
    try (VmSession session = connector.hypervisor(vm)) {
      for (VmDisk device : servedFiles.withLocal(session.vm())) {
        if (!device.writable()) {
          ResolvedDisk disk = disks.disk(device);
          if (disk == null ? seeds.isSeed(device.file()) : seeds.isSeed(disk)) {
            found.add(device.device());
          }
        }
      }
    } catch (VmGoneException _) {
      // Plain QEMU that is off has no other devices.
    }
    return found;
  }

  /// Defines a clone, or only lists how its definition differs from the original's.
  ///
  /// @return empty for plain QEMU, for a transient domain, and for a domain that is gone unless the
  ///   snapshot has its definition
  Optional<List<VmCloneChange>> define(RegisteredVm vm, VmCopy copy, boolean dryRun)
      throws IOException {
    try (VmSession session = connector.hypervisor(vm.name())) {
      StoredVm stored = session.vm().stored();
      if (stored == null) {
        return Optional.empty();
      }
      if (dryRun) {
        return Optional.of(stored.previewCopy(copy));
      }
      stored.copy(copy);
      return Optional.of(List.of());
    } catch (VmGoneException _) {
      return copy.snapshot() == null
          ? Optional.empty()
          : Optional.of(VmConnector.factory(vm.guestAddress()).copy(copy, dryRun));
    }
  }

  /// @param none the result for plain QEMU and for transient domains
  private <T> T withDefinition(RegisteredVm vm, T none, DefinitionCall<T> call) throws IOException {
    try (VmSession session = connector.hypervisor(vm.name())) {
      StoredVm stored = session.vm().stored();
      return stored == null ? none : call.run(stored);
    } catch (VmGoneException _) {
      return none;
    }
  }
}
