// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.cluster;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.core.VmsImpl;
import io.varve.engine.internal.vm.refresh.ChainRefresh;
import io.varve.engine.model.VmStatus;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.DiskOwner.State;
import io.varve.engine.vm.VmException;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.stream.Stream;

/// Keeps the owner rows of shared pools in step with this host's VMs, and those VMs in step with
/// what other hosts have changed. See [Owners#monitor].
///
/// A running VM is asked only if its disk's image lock contradicts the row, because a monitor
/// command delays the guest's writes.
final class OwnerMonitor implements Consumer<Consumer<String>> {

  /// A disk and its layers, from the active one down.
  private record Seen(ResolvedDisk disk, List<UUID> chain) {}

  private final VmConnector connector;
  private final Definitions definitions;
  private final VmsImpl vms;
  private final Context context;
  private final OwnerRows rows;
  private final Map<UUID, Seen> seen = new HashMap<>();

  OwnerMonitor(
      Context context,
      VmConnector connector,
      Definitions definitions,
      VmsImpl vms,
      OwnerRows rows) {
    this.connector = connector;
    this.definitions = definitions;
    this.vms = vms;
    this.context = context;
    this.rows = rows;
  }

  @Override
  public synchronized void accept(Consumer<String> failures) {
    Set<UUID> used = new HashSet<>();
    for (RegisteredVm vm : Problems.guard(connector.catalog()::all)) {
      for (ResolvedDisk disk : sharedDisks(vm)) {
        used.add(disk.disk().id());
        attempt(disk, failures, () -> updateRow(disk, vm.name()));
        attempt(disk, failures, () -> claimIfSaved(disk, vm));
      }
    }
    Set<UUID> watched = new HashSet<>(used);
    for (DiskOwner owner : ownDisks()) {
      watched.add(owner.disk());
      if (!used.contains(owner.disk())) {
        find(owner.disk()).ifPresent(disk -> attempt(disk, failures, () -> release(disk, owner)));
      }
    }
    seen.keySet().retainAll(watched);
    for (UUID id : watched) {
      find(id).ifPresent(disk -> attempt(disk, failures, () -> followChain(disk)));
    }
  }

  /// See [Owners#recordVms].
  void recordVms() throws IOException {
    for (RegisteredVm vm : connector.catalog().all()) {
      for (ResolvedDisk disk : sharedDisks(vm)) {
        updateRow(disk, vm.name());
      }
    }
  }

  private interface Step {
    void run() throws IOException;
  }

  private static void attempt(ResolvedDisk disk, Consumer<String> failures, Step step) {
    try {
      Problems.guard(() -> {
        step.run();
        return true;
      });
    } catch (VarveException e) {
      failures.accept(disk.address() + ": " + e.reason());
    }
  }

  private List<ResolvedDisk> sharedDisks(RegisteredVm vm) {
    return Problems.guard(() ->
        EngineCall.withCachedRows(() ->
            vm.recordedDisks().stream()
                .filter(disk -> !disk.address().contains("@"))
                .map(RecordedDisk::id)
                .filter(Objects::nonNull)
                .flatMap(id -> find(id).stream())
                .toList()));
  }

  /// Empty unless the disk is in a shared pool.
  private Optional<ResolvedDisk> find(UUID id) {
    return context.read(tx ->
        tx.disk(id)
            .filter(disk -> ClusterRow.of(tx, disk.pool()).isPresent())
            .flatMap(disk ->
                tx.pool(disk.pool()).map(pool -> new ResolvedDisk(new PoolDirectory(pool), disk))));
  }

  private List<DiskOwner> ownDisks() {
    return context.read(tx ->
        tx.pools().stream()
            .filter(pool -> ClusterRow.of(tx, pool.id()).isPresent())
            .flatMap(pool -> rows.all(tx, pool.id()).stream())
            .filter(owner -> rows.isSelf(owner.host()))
            .toList());
  }

  private void updateRow(ResolvedDisk disk, String vm) throws IOException {
    DiskOwner owner = rows.of(disk).orElse(null);
    boolean open = owner != null && owner.isExclusive();
    if (owner != null && open && (owner.state() != State.OPEN || !rows.isSelf(owner.host()))) {
      return;
    }
    if (owner != null && owner.served()) {
      rows.claim(List.of(disk), vm);
      return;
    }
    boolean written = isWritten(disk);
    if (owner != null && written == open) {
      return;
    }
    VmStatus status = vms.show(vm).status();
    boolean off = status == VmStatus.OFF;
    // Saved memory depends on the disk as much as a running guest does.
    if (status == VmStatus.SAVED || (written && !off && status != VmStatus.UNREACHABLE)) {
      rows.claim(List.of(disk), vm);
    } else if (owner == null) {
      rows.recordStopped(disk.poolDir().row().id(), disk.disk().id(), vm);
    } else if (open && off && !rows.isStarting(disk) && !isWritten(disk)) {
      // In this order, because a start may have ended since the VM was asked.
      rows.stop(owner);
    }
  }

  /// A VM that was started and saved since the last round has left no image lock.
  private void claimIfSaved(ResolvedDisk disk, RegisteredVm vm) throws IOException {
    if (vm.hasDefinition() && isStoppedHere(disk) && isSaved(vm)) {
      rows.claim(List.of(disk), vm.name());
    }
  }

  private boolean isStoppedHere(ResolvedDisk disk) {
    return rows.of(disk).filter(row -> !row.isExclusive() && rows.isSelf(row.host())).isPresent();
  }

  private boolean isSaved(RegisteredVm vm) throws IOException {
    try (VmSession guest = connector.hypervisor(vm)) {
      return guest.vm().managedSave() != null;
    } catch (VmException _) {
      // The VM is listed as unreachable, and the next round asks again.
      return false;
    }
  }

  /// For a disk that no VM of this host has.
  private void release(ResolvedDisk disk, DiskOwner owner) throws IOException {
    if (owner.state() == State.STOPPED
        || (owner.state() == State.OPEN && !owner.served() && !isWritten(disk))) {
      rows.releaseUnchanged(owner);
    }
  }

  private boolean isWritten(ResolvedDisk disk) throws IOException {
    return ImageUse.of(disk.poolDir().file(Layers.active(context, disk.disk()))).written();
  }

  /// A merge on another host leaves this host's VMs with deleted files open, and a snapshot there
  /// leaves their definitions with a frozen layer.
  private void followChain(ResolvedDisk disk) throws IOException {
    DiskOwner owner = rows.of(disk).filter(DiskOwner::isExclusive).orElse(null);
    if (owner != null && (owner.state() != State.OPEN || !rows.isSelf(owner.host()))) {
      return;
    }
    Seen now = new Seen(disk, context.read(tx -> chain(tx, disk.disk())));
    Seen before = seen.get(disk.disk().id());
    if (owner == null && (before == null || !before.chain().equals(now.chain()))) {
      definitions.catchUp(disk, before == null ? null : before.disk());
    }
    // A QEMU may be older than this task, and so have missed any number of merges.
    boolean merged =
        before == null
            ? owner != null && !owner.served()
            : !Set.copyOf(now.chain()).containsAll(before.chain());
    if (merged) {
      new ChainRefresh(context, connector, definitions)
          .mergedElsewhere(disk.poolDir(), disk.disk());
    }
    seen.put(disk.disk().id(), now);
  }

  private static List<UUID> chain(CatalogTx tx, DiskRow disk) {
    return Stream.iterate(
            tx.layer(disk.activeLayer()),
            Optional::isPresent,
            layer -> layer.map(LayerRow::parent).flatMap(tx::layer))
        .limit(Layers.MAX_DEPTH)
        .flatMap(Optional::stream)
        .map(LayerRow::id)
        .toList();
  }
}
