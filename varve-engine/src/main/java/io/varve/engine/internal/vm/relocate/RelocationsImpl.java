// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Relocations;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.disk.core.ImageFiles;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.VmsImpl;
import io.varve.engine.internal.vm.mirror.DirectRecords;
import io.varve.engine.internal.vm.mirror.MirrorDisks;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.VmAdoptSpec;
import io.varve.engine.view.ReleaseSpec;
import java.io.IOException;
import java.nio.file.Path;
import java.util.function.Consumer;

/// Implements [Relocations].
public record RelocationsImpl(
    Context context,
    Journal journal,
    Resolver resolver,
    OperationRunner operations,
    VmConnector connector,
    VmDisks vmDisks,
    ImageFiles imageFiles,
    VmProtection protection,
    VmsImpl vms,
    MirrorDisks mirrors,
    Consumer<String> refreshAdopted)
    implements Relocations {

  @Override
  public Relocation adopt(VmAdoptSpec spec) {
    return Problems.guard(() -> {
      Relocation result = adoption(spec).run();
      String vm = result.vm();
      if (result.done() && vm != null && !result.disks().isEmpty()) {
        refreshAdopted.accept(vm);
      }
      return result;
    });
  }

  /// See [io.varve.engine.view.Internals#previewAdoption].
  public Relocation previewAdoption(VmAdoptSpec spec, Path parent) {
    return Problems.guard(() -> adoption(spec).preview(parent));
  }

  private VmAdoption adoption(VmAdoptSpec spec) {
    return new VmAdoption(
        context,
        journal,
        resolver,
        operations,
        connector,
        vmDisks,
        vms,
        new DirectRecords(mirrors, protection),
        moves(spec.pool(), false, spec.dryRun()),
        spec);
  }

  @Override
  public Relocation release(String vm, Path directory, boolean dryRun) {
    return release(new ReleaseSpec(vm, directory, false, false, null), dryRun);
  }

  /// See [io.varve.engine.view.Internals#release].
  public Relocation release(ReleaseSpec spec, boolean dryRun) {
    ReleaseEnd end = new ReleaseEnd(new DirectRecords(mirrors, protection), vmDisks, spec);
    return Problems.guard(() ->
        new VmRelease(context, journal, operations, connector, vmDisks, imageFiles, end)
            .run(dryRun));
  }

  @Override
  public Relocation moveDisk(DiskAddress disk, String pool, boolean withClones, boolean dryRun) {
    return Problems.guard(() -> moves(pool, withClones, dryRun).moveDisk(disk));
  }

  @Override
  public Relocation moveVm(String vm, String pool, boolean withClones, boolean dryRun) {
    return Problems.guard(() -> moves(pool, withClones, dryRun).moveVm(vm, false));
  }

  private DiskMoves moves(String pool, boolean withClones, boolean dryRun) {
    return new DiskMoves(
        context,
        journal,
        resolver,
        operations,
        connector,
        vmDisks,
        protection,
        pool,
        withClones,
        dryRun);
  }

  /// @throws RefusedException if the pool is on external storage
  static PoolDirectory virtualPool(Resolver resolver, String name) throws IOException {
    PoolDirectory poolDir = resolver.pool(name);
    if (!poolDir.virtual()) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "pool '%s' is on external storage, where each disk is a single image".formatted(name),
          "Use a pool on virtual storage. To copy the content of a disk: varve clone full.");
    }
    poolDir.requirePresent();
    return poolDir;
  }

  /// Recovers the interrupted operations of a VM. A dry run refuses instead, since the plan depends
  /// on what recovery finds.
  public static void requireFinished(VmDisks vmDisks, String vm, boolean dryRun)
      throws IOException {
    VmDisks disks = vmDisks;
    if (!dryRun) {
      disks.requireFinished(vm);
    } else if (disks.hasIntents(vm)) {
      throw new BusyException(
          ProblemCode.BUSY,
          "an operation on VM '%s' is in progress or was interrupted".formatted(vm),
          "Wait for it, or repeat that command to complete it.");
    }
  }
}
