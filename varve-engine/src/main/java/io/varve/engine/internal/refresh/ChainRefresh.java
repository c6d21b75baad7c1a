// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.refresh;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.guard.Definitions;
import io.varve.engine.internal.job.ChainListener;
import io.varve.engine.internal.machine.Runner;
import io.varve.engine.internal.machine.VmConnector;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.vm.VmDisk;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Updates VMs and their definitions when a job changes a backing chain.
public record ChainRefresh(Context context, VmConnector connector, Definitions definitions)
    implements ChainListener {

  private static final System.Logger LOGGER = System.getLogger("io.varve.engine");

  @Override
  public void prepare(PoolSite site, UUID family) throws IOException {
    definitions.requireNotMigrating(
        context.read(tx -> tx.disksOfFamily(family)).stream()
            .map(disk -> new Resolver.Found(site, disk))
            .toList());
    definitions.dropBackingFiles(site, family);
  }

  /// Running VMs reopen their chains, which frees the space of deleted layers. libvirt cannot do
  /// that without a pause, so the command refreshes its VMs after its last job.
  @Override
  public void merged(PoolSite site, UUID family) throws IOException {
    // A VM may have been saved while the job ran.
    definitions.dropBackingFiles(site, family);
    if (site.virtual()
        && (!connector.writers().rows().local(site.row().id()).isEmpty()
            || !connector.view().vms().isEmpty())) {
      for (DiskRow disk : context.read(tx -> tx.disksOfFamily(family))) {
        try {
          refresh(site, disk);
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
  public void mergedElsewhere(PoolSite site, DiskRow disk) throws IOException {
    definitions.dropBackingFiles(site, disk.family());
    refresh(site, disk);
  }

  private void refresh(PoolSite site, DiskRow disk) throws IOException {
    LayerRow active = context.read(tx -> tx.layer(disk.activeLayer())).orElse(null);
    if (active == null) {
      return;
    }
    Path file = site.file(active);
    if (!Files.exists(file) || !ImageUse.of(file).written()) {
      return;
    }
    try (Runner runner = connector.search().of(file)) {
      VmDisk open = runner == null ? null : VmConnector.disk(runner, file).orElse(null);
      if (runner != null && open != null) {
        runner.vm().lookAgain(open, baseOf(active));
      }
    }
  }

  private @Nullable String baseOf(LayerRow active) {
    UUID parent = active.parent();
    return parent == null ? null : PoolSite.fileName(parent);
  }
}
