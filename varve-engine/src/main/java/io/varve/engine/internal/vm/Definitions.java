// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// Keeps the stored definitions of VMs that are off true: each names the newest layer of a disk, so
/// that the VM starts on what the disk is. No method here throws: a verb that has done its work has
/// done it, and the next one on the disk finds what was missed.
public final class Definitions {
  private final Context context;
  private final Runners runners;

  public Definitions(Context context, Runners runners) {
    this.context = context;
    this.runners = runners;
  }

  /// A disk writes to another layer than before.
  ///
  /// @param before the layer that it wrote to, which may be gone
  private record Moved(Resolver.Found disk, UUID before) {}

  /// Follows those of these disks that write to another layer by now.
  ///
  /// @param disks as they were before a verb
  public void follow(List<Resolver.Found> disks) {
    try {
      List<Moved> moved = context.read(tx -> moved(tx, disks));
      if (moved.isEmpty()) {
        return;
      }
      for (VmBook.Entry entry : runners.book().all()) {
        // Clients of a server ask for disks by name.
        if (!OwnServer.is(entry.address())) {
          follow(entry, moved);
        }
      }
    } catch (IOException | RuntimeException _) {
      // See above.
    }
  }

  private static List<Moved> moved(CatalogTx tx, List<Resolver.Found> disks) {
    List<Moved> moved = new ArrayList<>();
    for (Resolver.Found each : disks) {
      UUID before = each.disk().activeLayer();
      DiskRow now = tx.disk(each.disk().id()).orElse(null);
      if (each.site().virtual() && now != null && !now.activeLayer().equals(before)) {
        moved.add(new Moved(new Resolver.Found(each.site(), now), before));
      }
    }
    return moved;
  }

  private void follow(VmBook.Entry entry, List<Moved> moved) {
    try (Runner runner = runners.connect(entry.name())) {
      if (runner.vm().state() != VmState.OFF) {
        return;
      }
      List<NewLayer> layers = new ArrayList<>();
      for (VmDisk each : runner.vm().disks()) {
        for (Moved it : moved) {
          LayerRow active = Layers.active(context, it.disk.disk());
          if (isOlder(each.file(), it.disk, active.id(), it.before)) {
            layers.add(new NewLayer(each, it.disk.site().file(active), active.id()));
          }
        }
      }
      if (!layers.isEmpty()) {
        runner.vm().moved(layers);
      }
    } catch (IOException | RuntimeException _) {
      // That VM cannot be reached, or is gone; others may be there.
    }
  }

  /// True if the file is, or was, a layer of the disk that it does not write to any more.
  private boolean isOlder(Path file, Resolver.Found disk, UUID active, UUID before) {
    String name = file.getFileName().toString();
    if (!disk.site().folder().equals(file.getParent()) || !name.endsWith(PoolSite.SUFFIX)) {
      return false;
    }
    if (name.equals(PoolSite.fileName(before))) {
      return !before.equals(active);
    }
    return context.read(tx -> tx.layersOfFamily(disk.disk().family())).stream()
        .anyMatch(row ->
            row.file().equals(name)
                && row.disk().equals(disk.disk().id())
                && !row.id().equals(active));
  }
}
