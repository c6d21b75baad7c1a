// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.drift.FormerFiles;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.snapshot.storage.RevertDisk;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.NodeRole;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.VmGoneException;
import java.io.Closeable;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Discards unfinished pulls, and turns mirrors into ordinary disks.
public record MirrorRelease(
    Context context, VmConnector connector, OperationRunner operations, RevertDisk revert) {
  /// Upkeep holds the lock for a moment.
  private static final int LOCK_ATTEMPTS = 20;

  private static final Duration LOCK_POLL = Duration.ofMillis(100);

  /// Excludes other changes to the mirrors of a VM.
  PoolLocks.Held lock(RegisteredVm vm) throws IOException {
    return lock(context, connector, vm);
  }

  public static PoolLocks.Held lock(Context context, VmConnector connector, RegisteredVm vm)
      throws IOException {
    for (int attempt = 0; attempt < LOCK_ATTEMPTS; attempt++) {
      PoolLocks.Held lock = tryLock(context, connector, vm);
      if (lock != null) {
        return lock;
      }
      Waits.pause(context.config(), LOCK_POLL);
    }
    throw new BusyException(
        ProblemCode.BUSY,
        "another process is reading the disks of VM '%s'".formatted(vm.name()),
        "Wait until it has finished, then try again.");
  }

  static PoolLocks.@Nullable Held tryLock(Context context, VmConnector connector, RegisteredVm vm)
      throws IOException {
    connector.catalog().requirePools(vm.name());
    String pool =
        connector.catalog().pools(vm.name()).stream()
            .findFirst()
            .orElseGet(() -> Objects.requireNonNull(vm.mirrors()).pool());
    // The UUID of its domain may change during a pull.
    String key = "pull " + (vm.vmId() == null ? vm.id() : vm.vmId());
    return context
        .locks()
        .tryJob(
            new Resolver(context).pool(pool),
            UUID.nameUUIDFromBytes(key.getBytes(StandardCharsets.UTF_8)));
  }

  /// Reverts the mirrors that an unfinished pull has written to their last snapshots. The data of a
  /// first pull stays, and the next one continues from it.
  void discardPartial(RegisteredVm vm) {
    for (ResolvedDisk mirror : new VmMembership(context).mirrors(vm).values()) {
      operations
          .includingMirrors()
          .onDisk(
              DiskAddress.parseDisk(mirror.address()),
              found -> {
                MirrorRow row = MirrorRow.of(context, found.disk()).orElseThrow();
                LayerRow active = Layers.active(context, found.disk());
                LayerRow last =
                    context.read(tx -> Layers.chain(tx, active)).stream()
                        .filter(layer -> layer.role() == NodeRole.SNAPSHOT)
                        .findFirst()
                        .orElse(null);
                if (row.layer() == null
                    && last != null
                    && !DiskChanges.isUnchanged(context, found)) {
                  revert.revert(found, last, null);
                }
                return true;
              });
    }
  }

  /// @throws RefusedException if the VM has mirrors without data, or its domain still exists
  public static void requireDomainGone(VmConnector connector, RegisteredVm vm, String action)
      throws IOException {
    if (vm.isMirrored()) {
      InPlaceDriver.of(vm).requireTakeOver(connector, vm, action);
    }
  }

  public static boolean hasDomain(VmConnector connector, RegisteredVm vm) throws IOException {
    try (VmSession _ = connector.hypervisor(vm)) {
      return true;
    } catch (VmGoneException _) {
      return false;
    }
  }

  /// Makes the mirrors of a VM whose domain is gone its own disks. Does nothing for a VM without
  /// mirrors.
  public void takeOver(String name, String action) throws IOException {
    takeOver(name, action, () -> true);
  }

  /// Like [#takeOver(String, String)], and then defines the domain on them. If that leaves no
  /// domain, they are mirrors again.
  ///
  /// The other order would let a VM start on disks that are still mirrors after a kill.
  public <T> T takeOver(String name, String action, Problems.Body<T> define) throws IOException {
    RegisteredVm vm = connector.catalog().require(name);
    if (!vm.isMirrored()) {
      return define.run();
    }
    requireDomainGone(connector, vm, action);
    if (Placeholder.belongsTo(context, vm)) {
      throw Placeholder.refusal(name, "defined on its mirrors");
    }
    try (PoolLocks.Held _ = lock(vm)) {
      discardPartial(vm);
      Map<UUID, MirrorRow> rows = new HashMap<>();
      Collection<ResolvedDisk> mirrors = new VmMembership(context).mirrors(vm).values();
      mirrors.forEach(
          each -> rows.put(each.disk().id(), MirrorRow.of(context, each.disk()).orElseThrow()));
      finish(vm);
      T result;
      try {
        result = define.run();
      } catch (IOException | RuntimeException e) {
        try (Closeable _ = () -> resume(vm, mirrors, rows)) {
          throw e;
        }
      }
      context
          .config()
          .progress()
          .warning(
              "VM '%s' continues on its mirrors in the pool; later writes stay in its former disks"
                  .formatted(name));
      return result;
    }
  }

  /// Undoes [#finish] in the opposite order, unless the domain was defined after all.
  private void resume(RegisteredVm vm, Collection<ResolvedDisk> mirrors, Map<UUID, MirrorRow> rows)
      throws IOException {
    if (!hasDomain(connector, connector.catalog().require(vm.name()))) {
      connector
          .catalog()
          .publisher()
          .setMirrors(
              vm.name(),
              vm.address(),
              Objects.requireNonNull(vm.id()),
              Objects.requireNonNull(vm.mirrors()));
      context.write(tx ->
          mirrors.forEach(each ->
              MirrorRow.ROWS
                  .in(tx, each.disk().pool())
                  .put(Objects.requireNonNull(rows.get(each.disk().id())))));
    }
  }

  /// The VM's record changes last, so that an interrupted call can be repeated.
  void finish(RegisteredVm vm) throws IOException {
    unmark(context, new VmMembership(context).mirrors(vm).values());
    connector.catalog().publisher().clearMirrors(vm.name());
  }

  public static void unmark(Context context, Collection<ResolvedDisk> mirrors) {
    for (ResolvedDisk mirror : mirrors) {
      DiskRow disk = mirror.disk();
      context.write(tx -> {
        RowTable<MirrorRow> rows = MirrorRow.ROWS.in(tx, disk.pool());
        rows.get(disk.id())
            .filter(row -> !row.medium())
            .map(MirrorRow::source)
            .ifPresent(image -> FormerFiles.setMirrored(tx, disk, image));
        rows.delete(disk.id());
      });
    }
  }

  /// Removes what the pulls have added to the domain and its images, if it still exists.
  public static void cleanDomain(Context context, VmConnector connector, RegisteredVm vm)
      throws IOException {
    Mirrors.Settings settings = vm.mirrors();
    UUID owner = vm.vmId();
    if (settings != null && owner != null && hasDomain(connector, vm)) {
      try (VmSession session = connector.hypervisor(vm)) {
        boolean bitmaps = settings.bitmaps() && InPlaceDriver.of(settings).mayHaveBitmaps(session);
        session.vm().backup().cleanUp(owner, bitmaps).forEach(context.config().progress()::warning);
      }
    }
  }
}
