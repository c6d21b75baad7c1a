// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.relocate;

import io.varve.api.ApiException;
import io.varve.api.relocate.AdoptVm;
import io.varve.api.relocate.MoveDisk;
import io.varve.api.relocate.MoveVm;
import io.varve.api.relocate.RelocateOperations;
import io.varve.api.relocate.RelocatedDisk;
import io.varve.api.relocate.RelocationReport;
import io.varve.api.vm.ExcludedDisk;
import io.varve.engine.DiskAddress;
import io.varve.engine.Relocations;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.VmAdoptSpec;
import io.varve.engine.view.Mirrors;
import io.varve.image.words.ShellWord;
import io.varve.ops.Addresses;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.StorageDriver;
import io.varve.ops.auth.Authorization;
import io.varve.ops.machine.LibvirtDomains;
import io.varve.ops.machine.UncoveredDisks;
import io.varve.ops.pool.CopyPlacement;
import io.varve.ops.pool.RecordsPool;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// The handlers of [RelocateOperations].
public final class RelocateHandlers {
  private RelocateHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(RelocateOperations.ADOPT_VM, RelocateHandlers::adopt);
    handlers.add(RelocateOperations.TAKE_IN, IntakeHandler::takeIn);

    handlers.add(RelocateOperations.MOVE_VM, RelocateHandlers::moveVm);
    handlers.add(RelocateOperations.MOVE_DISK, RelocateHandlers::moveDisk);
  }

  public static RelocationReport adopt(AdoptVm request, OperationContext context)
      throws IOException {
    return adopt(request, request.exclude(), context);
  }

  /// @param permanent those of the excluded devices that are added to the VM's stored exclusions
  public static RelocationReport adopt(
      AdoptVm request, List<String> permanent, OperationContext context) throws IOException {
    String address = LibvirtDomains.SCHEME + new LibvirtDomains(context).qualify(request.domain());
    AdoptionPool pool = pool(request, address, context);
    VmAdoptSpec spec =
        new VmAdoptSpec(
            address,
            request.name(),
            pool.name(),
            request.exclude(),
            request.copy(),
            request.dryRun());
    if (request.dryRun()) {
      return report(pool.preview(spec, context));
    }
    if (pool.newDirectory() != null) {
      // A refusal leaves no pool behind.
      pool.preview(
          new VmAdoptSpec(
              address, request.name(), pool.name(), request.exclude(), request.copy(), true),
          context);
      pool.create(context);
    }

    Optional<StorageDriver> former =
        Optional.ofNullable(vmInPlace(address, context)).map(context::storage);
    List<String> mirrors = former.map(StorageDriver::mirrors).orElse(List.of());
    Relocation adopted = context.varve().relocations().adopt(spec);
    if (adopted.done()) {
      // Those of a VM that had mirrors stay excluded.
      List<String> devices = new ArrayList<>(permanent);
      adopted.excluded().stream()
          .filter(disk -> disk.source().equals(Mirrors.EXCLUDED))
          .forEach(disk -> devices.add(disk.device()));
      UncoveredDisks.exclude(context, Objects.requireNonNull(adopted.vm()), devices, false);
    }
    if (former.isPresent()) {
      former.get().adopted();
    }
    return report(keepCopies(adopted, mirrors, context));
  }

  /// Null unless the domain is that of a VM whose disks stay in place.
  private static @Nullable String vmInPlace(String address, OperationContext context) {
    Mirrors mirrors = context.internals().mirrors();
    // Asks libvirt only if it has to.
    return context.internals().vmDirectory().list().stream()
            .noneMatch(vm -> mirrors.placement(vm.name()).isInPlace())
        ? null
        : mirrors
            .domain(address)
            .map(Mirrors.Domain::vm)
            .filter(vm -> mirrors.placement(vm).isInPlace())
            .orElse(null);
  }

  /// @param before the former addresses of the disks that may have changed their pool
  private static Relocation keepCopies(
      Relocation moved, List<String> before, OperationContext context) throws IOException {
    RemainingReplicas replicas = RemainingReplicas.of(moved, context);
    MovedReplications.keep(moved, before, replicas.pools(), context);
    replicas.complete();
    return moved;
  }

  private static Relocation keepCopies(Relocation moved, OperationContext context)
      throws IOException {
    return keepCopies(moved, moved.disks().stream().map(Relocation.Disk::from).toList(), context);
  }

  /// A host without a pool gets one beside the domain's images.
  private static AdoptionPool pool(AdoptVm request, String address, OperationContext context)
      throws IOException {
    String pool = request.pool();
    List<String> all = RecordsPool.others(context);
    if (pool == null && all.isEmpty()) {
      List<Path> images =
          AdoptionPool.images(context.internals().mirrors().sources(address), request.exclude());
      if (!images.isEmpty()) {
        return AdoptionPool.choose(images.getFirst(), List.of(), context);
      }
    }
    boolean onlyBackups =
        pool == null && all.size() == 1 && new CopyPlacement(context).isBackupPool(all.getFirst());
    if (pool == null && (all.size() > 1 || onlyBackups)) {
      pool = context.internals().hypervisors().poolOf(address).filter(all::contains).orElse(null);
    }
    if (pool == null && onlyBackups) {
      throw ApiException.usage(
          "`pool` is missing, and the only pool, %s, is used for backups".formatted(all.getFirst()),
          "to back the VM up there, run: varve vm protect %s --leave-disks --keep 7d; to move its disks, give `pool`"
              .formatted(ShellWord.of(request.domain())));
    }
    return new AdoptionPool(poolOrOnly(pool, context), null);
  }

  public static String poolOrOnly(@Nullable String requested, OperationContext context) {
    String pool = requested;
    if (pool == null) {
      List<String> pools = RecordsPool.others(context);
      if (pools.size() != 1) {
        throw ApiException.usage(
            "`pool` is missing",
            pools.isEmpty()
                ? "create one first: varve pool create main DIR"
                : "name one of: " + String.join(", ", pools));
      }
      pool = pools.getFirst();
    }
    RecordsPool.requireOther(pool, context);
    context.concerns(pool);
    return pool;
  }

  private static RelocationReport moveVm(MoveVm request, OperationContext context)
      throws IOException {
    Relocations relocations = towards(request.to(), context);
    return leftPools(
        keepCopies(
            relocations.moveVm(request.vm(), request.to(), request.withClones(), request.dryRun()),
            context),
        context);
  }

  private static RelocationReport moveDisk(MoveDisk request, OperationContext context)
      throws IOException {
    DiskAddress disk = Addresses.disk(request.pool(), request.disk());
    Relocations relocations = towards(request.to(), context);
    return leftPools(
        keepCopies(
            relocations.moveDisk(disk, request.to(), request.withClones(), request.dryRun()),
            context),
        context);
  }

  private static Relocations towards(String pool, OperationContext context) {
    Authorization.requirePool(context.caller(), pool);
    RecordsPool.requireOther(pool, context);
    context.concerns(pool);
    return context.varve().relocations();
  }

  /// Names the pools that the disks came from in the audit record.
  public static RelocationReport leftPools(Relocation relocation, OperationContext context) {
    relocation.disks().forEach(disk -> context.concerns(Addresses.pool(disk.from())));
    return report(relocation);
  }

  public static RelocationReport report(Relocation relocation) {
    return new RelocationReport(
        relocation.vm(),
        relocation.done(),
        relocation.disks().stream()
            .map(disk ->
                new RelocatedDisk(
                    disk.device(),
                    disk.from(),
                    disk.to(),
                    disk.snapshots(),
                    disk.copyBytes(),
                    disk.blockCopy()))
            .toList(),
        relocation.excluded().stream()
            .map(disk -> new ExcludedDisk(disk.device(), disk.source(), disk.writable()))
            .toList(),
        relocation.notes());
  }
}
