// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.file.MountPoints;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.VmReattachment;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.view.Mirrors;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;

/// Implements [LocalVms].
final class LocalVmsImpl implements LocalVms {
  private final RestoreDependencies dependencies;
  private final Context context;
  private final VmReattachment reattachment;

  LocalVmsImpl(RestoreDependencies dependencies, VmReattachment reattachment) {
    this.dependencies = dependencies;
    this.context = dependencies.context();
    this.reattachment = reattachment;
  }

  private ObservedVm read(Subject vm) throws IOException {
    return new ObservedVm(dependencies, reattachment, vm);
  }

  @Override
  public Observation observe(Subject vm) {
    return Problems.guard(() -> read(vm).observe());
  }

  @Override
  public boolean hasState(Subject vm) {
    return Problems.guard(() -> read(vm).hasState());
  }

  @Override
  public boolean isBehind(Subject vm) {
    return Problems.guard(() -> read(vm).isBehind());
  }

  @Override
  public Optional<UUID> activeLayer(Subject vm) {
    return firstDisk(vm).map(DiskRow::activeLayer);
  }

  @Override
  public boolean continues(Subject vm, UUID layer) {
    return firstDisk(vm).stream()
        .map(disk -> Layers.active(context, disk))
        .flatMap(active -> context.read(tx -> Layers.chain(tx, active)).stream())
        .anyMatch(each -> each.id().equals(layer));
  }

  private Optional<DiskRow> firstDisk(Subject vm) {
    return Problems.guard(() -> read(vm).disks()).stream().findFirst().map(ResolvedDisk::disk);
  }

  @Override
  public boolean lacksMirrorSettings(String vm) {
    return Problems.guard(() ->
        dependencies.connector().catalog().find(vm).isPresent() && !reattachment.isConnected(vm));
  }

  @Override
  public void connect(Subject vm, List<String> exclude) {
    Problems.guard(() -> {
      context.step("restore", "connect");
      reattachment.connect(read(vm).entry(), exclude);
      return true;
    });
  }

  @Override
  public List<VmCloneChange> define(
      Subject vm,
      boolean trusted,
      List<Path> confirmed,
      Map<String, String> networks,
      boolean dryRun) {
    return Problems.guard(() -> {
      context.step("restore", "reattach");
      return reattachment.define(read(vm).entry(), trusted, confirmed, networks, dryRun);
    });
  }

  @Override
  public boolean isLost(String pool) {
    return Problems.guard(() -> {
      PoolDirectory poolDir = new Resolver(context).pool(pool);
      if (!poolDir.isAbsent()
          || poolDir.otherPool().isPresent()
          || ClusterRow.isShared(context, poolDir)) {
        return false;
      }
      MountPoints.requireMounted(poolDir.root());
      MountPoints.requireNoEmptyMountPoint(poolDir.root());
      return true;
    });
  }

  @Override
  public void requireLost(List<String> pools) {
    Problems.guard(() -> {
      for (String pool : pools) {
        if (context.read(tx -> tx.pool(pool)).isPresent() && !isLost(pool)) {
          new Resolver(context).pool(pool).requirePresent();
        }
      }
      return true;
    });
  }

  @Override
  public void relocate(Subject vm) {
    Problems.guard(() -> {
      ObservedVm observed = read(vm);
      RegisteredVm old = observed.entry();
      Mirrors.Settings mirrors = old.mirrors();
      context.step("restore", "relocate");
      dependencies
          .connector()
          .catalog()
          .publisher()
          .relocate(
              new RegisteredVm(
                  old.name(),
                  old.address(),
                  old.id(),
                  Objects.requireNonNullElseGet(old.vmId(), context::newId),
                  old.disks(),
                  mirrors == null ? null : mirrors.withPool(vm.pool())),
              observed.relocatedDisks());
      return true;
    });
  }
}
