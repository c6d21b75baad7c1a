// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.refresh;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.job.ChainListener;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.VmDisk;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Updates VMs and their definitions when a job changes a backing chain.
public record ChainRefresh(Context context, VmConnector connector, Definitions definitions)
    implements ChainListener {

  private static final System.Logger LOGGER = System.getLogger("io.varve.engine");

  @Override
  public void prepare(PoolDirectory poolDir, UUID family, Set<UUID> unaffected) throws IOException {
    List<ResolvedDisk> disks = disks(poolDir, family, unaffected);
    definitions.requireNotMigrating(disks);
    definitions.requireNoPausedGuest(disks);
    definitions.dropBackingFiles(disks);
  }

  private List<ResolvedDisk> disks(PoolDirectory poolDir, UUID family, Set<UUID> except) {
    return context.read(tx -> tx.disksOfFamily(family)).stream()
        .filter(disk -> !except.contains(disk.id()))
        .map(disk -> new ResolvedDisk(poolDir, disk))
        .toList();
  }

  /// Running VMs reopen their chains, which frees the space of deleted layers. libvirt cannot do
  /// that without a pause, so the command refreshes its VMs after its last job.
  @Override
  public void merged(PoolDirectory poolDir, UUID family, Set<UUID> unaffected) throws IOException {
    List<ResolvedDisk> disks = disks(poolDir, family, unaffected);
    // A VM may have been saved while the job ran.
    definitions.dropBackingFiles(disks);
    if (poolDir.virtual()
        && (!connector.writers().rows().local(poolDir.row().id()).isEmpty()
            || !connector.view().vms().isEmpty())) {
      for (DiskRow disk : disks.stream().map(ResolvedDisk::disk).toList()) {
        try {
          refresh(poolDir, disk);
        } catch (IOException | VarveException e) {
          LOGGER.log(
              System.Logger.Level.WARNING,
              "the VM of disk '%s' keeps deleted layers open: %s"
                  .formatted(disk.name(), e.getMessage()));
        }
      }
    }
  }

  /// Like [#merged], for one disk after a job that ran on another host.
  public void mergedElsewhere(PoolDirectory poolDir, DiskRow disk) throws IOException {
    definitions.dropBackingFiles(disks(poolDir, disk.family(), Set.of()));
    refresh(poolDir, disk);
  }

  private void refresh(PoolDirectory poolDir, DiskRow disk) throws IOException {
    LayerRow active = context.read(tx -> tx.layer(disk.activeLayer())).orElse(null);
    if (active == null) {
      return;
    }
    Path file = poolDir.file(active);
    if (!Files.exists(file) || !ImageUse.of(file).written()) {
      return;
    }
    try (VmSession session = connector.search().of(file)) {
      VmDisk open = session == null ? null : VmConnector.disk(session, file).orElse(null);
      if (session != null && open != null) {
        session.vm().lookAgain(open, baseOf(active));
      }
    }
  }

  private @Nullable String baseOf(LayerRow active) {
    UUID parent = active.parent();
    return parent == null ? null : PoolDirectory.fileName(parent);
  }
}
