// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.GivenDisks;
import io.varve.engine.internal.access.machine.HostView;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.MachineDisk;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.core.VmSnapshot.Member;
import io.varve.engine.internal.vm.core.VmSnapshots.Coverage;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.SnapshotDefinition;
import io.varve.engine.vm.SnapshotDefinition.Trust;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmReversion;
import io.varve.engine.vm.VmRollbacks.Spec;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Decides which definition a revert gives a VM, and which detached disks return with it. It
/// changes nothing.
record DefinitionRevert(Context context, VmConnector connector, GivenDisks givenDisks) {
  static final String KEEP = "To revert only the disks, use 'vm revert --keep-definition'.";

  /// @param returning the disks of the snapshot that the VM no longer has
  /// @param boot it is the definition for later boots, and not the live one of saved memory
  record Planned(
      VmReversion reversion,
      VmReversion.Preview preview,
      List<ResolvedDisk> returning,
      boolean boot) {}

  /// Null if the VM keeps its definition: on request, or because it or the snapshot has none.
  ///
  /// @throws RefusedException if a disk of the snapshot cannot be attached again
  @Nullable Planned plan(Machine machine, Coverage coverage, Spec spec) throws IOException {
    SavedVmState state = coverage.state();
    if (spec.keepDefinition() || !machine.defined() || state == null) {
      return null;
    }
    try {
      requireIntact(context, state, machine.found());
    } catch (DamagedException e) {
      throw new DamagedException(e.code(), e.reason(), KEEP + " " + e.cure(), e);
    }
    VmFactory factory = VmConnector.factory(machine.guestAddress());
    String text = state.bootDefinition();
    if (text == null || (factory.drives(text).isEmpty() && !spec.definition())) {
      return null;
    }

    List<ResolvedDisk> returning = returning(machine, coverage);
    Trust trust = trust(context, state, machine.found(), spec.trusted(), spec.restricted());
    VmReversion next = reversion(machine, coverage, trust, true);
    boolean boot =
        !spec.resume() || text.equals(state.definition()) || fitsMemory(machine, state, next);
    if (!boot) {
      next = reversion(machine, coverage, trust, false);
    }
    return new Planned(next, factory.previewRevert(next), returning, boot);
  }

  /// False if an edit was pending when the memory was saved.
  private static boolean fitsMemory(Machine machine, SavedVmState state, VmReversion next)
      throws IOException {
    try {
      VmConnector.factory(machine.guestAddress())
          .checkResume(VmRevert.memory(machine.name(), state), next);
      return true;
    } catch (VmException _) {
      // The check is repeated with the live definition, and reports any other cause.
      return false;
    }
  }

  /// Verifies the checksums of a snapshot's definitions.
  static void requireIntact(Context context, SavedVmState state, List<ResolvedDisk> disks)
      throws IOException {
    Map<String, Path> files = new HashMap<>(state.contents());
    files.keySet().retainAll(List.of(ReplicaState.DEFINITION, ReplicaState.BOOT_DEFINITION));
    new KnownDamage(context).requireIntact(disks, List.copyOf(files.values()));
  }

  /// The disks that the snapshot's definition has, and the VM has lost.
  private List<ResolvedDisk> returning(Machine machine, Coverage coverage) throws IOException {
    for (StateRecord.Member member : coverage.missing()) {
      if (!member.device().isEmpty()) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '%s' cannot get its disk %s back, which was deleted or is not available"
                .formatted(machine.name(), member.device()),
            KEEP);
      }
    }
    List<ResolvedDisk> returning = new ArrayList<>();
    for (Member member : attached(coverage)) {
      if (machine.disk(member.disk()).isEmpty()) {
        requireUnused(machine, member.disk());
        returning.add(member.disk());
      }
    }
    return returning;
  }

  /// The state that a revert has replaced also has the disks that it attached, without a device.
  private static List<Member> attached(Coverage coverage) {
    return coverage.members().stream().filter(member -> !member.device().isEmpty()).toList();
  }

  private void requireUnused(Machine machine, ResolvedDisk disk) throws IOException {
    for (RegisteredVm other : connector.view().vms()) {
      if (!other.name().equals(machine.name()) && has(other, disk)) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '%s' cannot get %s back, because another VM has that disk now"
                .formatted(machine.name(), disk.address()),
            "Detach it there. " + KEEP);
      }
    }
  }

  private boolean has(RegisteredVm vm, ResolvedDisk disk) throws IOException {
    UUID id = disk.disk().id();
    if (vm.hasDefinition()) {
      try {
        HostView.Observation seen = connector.view().read(vm);
        return seen.disks().values().stream().anyMatch(own -> own.disk().id().equals(id))
            || seen.description().served().stream()
                .anyMatch(own -> own.name().equals(disk.address()));
      } catch (VmException _) {
        // Its record decides.
      }
    }
    return connector.catalog().had(vm, id);
  }

  /// @param boot see [Planned#boot]
  VmReversion reversion(Machine machine, Coverage coverage, Trust trust, boolean boot)
      throws IOException {
    SavedVmState state = coverage.state();
    String text = state == null ? null : boot ? state.bootDefinition() : state.definition();
    if (state == null || text == null) {
      throw RevertPlan.noDefinition(machine.name(), coverage.members().getFirst().name());
    }
    Map<String, Path> layers = new HashMap<>();
    attached(coverage).forEach(member -> layers.put(member.device(), activeFile(member.disk())));
    Set<Path> deleted = new HashSet<>();
    for (VmDisk drive :
        VmConnector.factory(machine.guestAddress()).drives(text).orElse(List.of())) {
      UUID id = layers.containsKey(drive.device()) ? null : diskOf(drive, state);
      if (id == null) {
        continue;
      }
      List<ResolvedDisk> found = DisksById.find(context, List.of(id));
      if (found.isEmpty() && drive.writable()) {
        deleted.add(drive.file());
      } else if (!found.isEmpty() && staysOrReturns(machine, drive, found.getFirst(), trust)) {
        layers.put(drive.device(), activeFile(found.getFirst()));
      }
    }
    List<GivenDisk> served = new ArrayList<>();
    for (ServedDisk export : machine.exports()) {
      machine
          .disk(export.device())
          .map(disk -> DiskAddress.parse(disk.found().address()))
          .ifPresent(disk -> served.add(givenDisks.given(disk, export.socket())));
    }
    return new VmReversion(
        new SnapshotDefinition(text, layers, trust),
        coverage.members().stream()
            .map(Member::disk)
            .filter(disk -> !isLeftOut(machine, disk))
            .map(this::activeFile)
            .collect(Collectors.toSet()),
        machine.leftOut(),
        served,
        state.files(),
        deleted);
  }

  /// The disk of a drive that is not part of the snapshot, whose layer may be frozen or merged by
  /// now. Null if it is in no pool.
  private @Nullable UUID diskOf(VmDisk drive, SavedVmState state) throws IOException {
    UUID recorded =
        PoolDirectory.layerOf(drive.file()).map(state.record().otherDisks()::get).orElse(null);
    if (recorded != null) {
      return recorded;
    }
    LayerRow layer = new OwnFiles(context).layer(drive.file());
    return layer == null ? null : layer.disk();
  }

  /// False if the drive reads one of the disk's snapshots, or if the definition may not give the
  /// disk to the VM.
  private boolean staysOrReturns(Machine machine, VmDisk drive, ResolvedDisk disk, Trust trust)
      throws IOException {
    Path file = activeFile(disk);
    if (machine.devices().stream()
        .anyMatch(own -> own.file().equals(file) && (own.writable() || !drive.writable()))) {
      return true;
    }
    if (drive.writable() && trust.skipsAllowList()) {
      requireUnused(machine, disk);
      return true;
    }
    return false;
  }

  private Path activeFile(ResolvedDisk disk) {
    return disk.poolDir().file(Layers.active(context, disk.disk()));
  }

  static boolean isLeftOut(Machine machine, ResolvedDisk disk) {
    return machine.disk(disk).filter(own -> machine.isLeftOut(own.device())).isPresent();
  }

  /// The VM with further disks, which have no device yet.
  static Machine including(Machine vm, List<ResolvedDisk> more) {
    List<MachineDisk> disks = new ArrayList<>(vm.disks());
    more.stream()
        .filter(disk -> vm.disk(disk).isEmpty())
        .forEach(disk -> disks.add(new MachineDisk("", disk, MachineDisk.Writer.HYPERVISOR)));
    return new Machine(
        vm.name(),
        vm.id(),
        vm.address(),
        vm.state(),
        vm.saved(),
        vm.defined(),
        disks,
        vm.unmanaged(),
        vm.devices(),
        vm.exports(),
        vm.leftOut());
  }

  /// @param trusted the user trusts the definition
  /// @param restricted the caller is no administrator
  static Trust trust(
      Context context,
      SavedVmState state,
      List<ResolvedDisk> disks,
      boolean trusted,
      boolean restricted) {
    if (restricted) {
      return Trust.RESTRICTED;
    }
    if (trusted) {
      return Trust.FULL;
    }
    return isLocal(context, state, disks) ? Trust.LOCAL : Trust.FOREIGN;
  }

  /// True if no other host can have written the state's definition.
  static boolean isLocal(Context context, SavedVmState state, List<ResolvedDisk> disks) {
    return !state.isReceived()
        && disks.stream().noneMatch(disk -> isShared(context, disk.poolDir()));
  }

  private static boolean isShared(Context context, PoolDirectory poolDir) {
    UUID pool = poolDir.row().id();
    return context.read(tx -> ClusterRow.of(tx, pool).isPresent() || tx.members(pool).size() > 1);
  }
}
