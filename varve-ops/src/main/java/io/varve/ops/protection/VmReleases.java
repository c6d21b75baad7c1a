// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.relocate.FailedRelease;
import io.varve.api.relocate.ReleaseVm;
import io.varve.api.relocate.ReleaseVms;
import io.varve.api.relocate.ReleasedVms;
import io.varve.api.relocate.RelocationReport;
import io.varve.engine.CancelledException;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.Relocation;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.Names;
import io.varve.engine.view.Internals;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.ReleaseSpec;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.BitmapWarnings;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.hook.HookCoverage;
import io.varve.ops.policy.Membership;
import io.varve.ops.policy.Policy;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.policy.RequestSettings;
import io.varve.ops.policy.Setting;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.relocate.RelocateHandlers;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Releases VMs from their pools, and decides what becomes of their protection.
record VmReleases(
    OperationContext context, Path directory, boolean dryRun, boolean deleteSnapshots) {
  static RelocationReport one(ReleaseVm request, OperationContext context) throws IOException {
    return new VmReleases(
            context, Path.of(request.to()), request.dryRun(), request.deleteSnapshots())
        .release(request.vm(), false);
  }

  static ReleasedVms all(ReleaseVms request, OperationContext context) throws IOException {
    VmReleases releases =
        new VmReleases(context, Path.of(request.to()), request.dryRun(), request.deleteSnapshots());
    List<RelocationReport> released = new ArrayList<>();
    List<FailedRelease> failed = new ArrayList<>();
    for (String vm : releases.adopted()) {
      try {
        released.add(releases.release(vm, true));
      } catch (CancelledException e) {
        throw e;
      } catch (IOException | VarveException | ApiException e) {
        failed.add(new FailedRelease(vm, Problems.of(e)));
      }
    }
    return new ReleasedVms(released, failed);
  }

  /// Newest first, so that a VM has lost its clones when its turn comes.
  private List<String> adopted() {
    Map<String, Instant> created = new HashMap<>();
    context.varve().disks().list(null).forEach(disk -> created.put(disk.address(), disk.created()));
    return context.internals().vmDirectory().list().stream()
        .filter(vm -> !context.internals().mirrors().placement(vm.name()).isInPlace())
        .sorted(
            Comparator.comparing((VmDirectory.Listing vm) ->
                    vm.disks().stream()
                        .limit(1)
                        .flatMap(disk -> Stream.ofNullable(created.get(disk)))
                        .findFirst()
                        .orElse(Instant.MIN))
                .reversed())
        .map(VmDirectory.Listing::name)
        .toList();
  }

  private RelocationReport release(String vm, boolean freeNames) throws IOException {
    List<String> flattened = new ArrayList<>();
    try {
      return release(vm, freeNames, flattened);
    } catch (IOException | VarveException e) {
      flattened.forEach(disk ->
          context.warn(
              "the snapshots of %s were deleted before its release failed".formatted(disk)));
      throw e;
    }
  }

  /// @param flattened gets the disks whose snapshots are deleted
  private RelocationReport release(String vm, boolean freeNames, List<String> flattened)
      throws IOException {
    Internals engine = context.internals();
    if (!dryRun) {
      // The plan cannot be made beside an interrupted release.
      context.varve().vms().recover();
    }
    ReleaseSpec spec = new ReleaseSpec(vm, directory, deleteSnapshots, freeNames, direct(vm));
    Relocation plan =
        dryRun || deleteSnapshots || spec.direct() != null ? engine.release(spec, true) : null;
    if (plan != null && !dryRun) {
      if (spec.direct() != null) {
        RecordsPool.createIfMissing(RecordsPool.NAME, context);
      }
      plan.disks().stream()
          .filter(VmReleases::isMoved)
          .forEach(disk -> flatten(disk.from(), flattened));
    }
    // A block copy carries the bitmaps over, and a file that is moved keeps them.
    Map<String, BitmapWarnings> bitmaps = new HashMap<>();
    for (String disk :
        engine.vmDirectory().find(vm).map(VmDirectory.Listing::disks).orElse(List.of())) {
      bitmaps.put(
          disk,
          BitmapWarnings.of(
              "the release leaves behind",
              List.of(context.varve().disks().show(DiskAddress.parseDisk(disk)))));
    }
    Relocation released = plan != null && dryRun ? plan : engine.release(spec, false);
    released.disks().stream()
        .filter(disk -> !disk.blockCopy() && !isMoved(disk))
        .flatMap(disk -> Stream.ofNullable(bitmaps.get(disk.from())))
        .forEach(warnings -> warnings.report(context));
    if (released.done()) {
      new HookCoverage(context).warnOfUnmatched();
    }
    return RelocateHandlers.leftPools(released, context);
  }

  private static boolean isMoved(Relocation.Disk disk) {
    return disk.copyBytes() == 0;
  }

  /// The direct backups that a VM had, or that the rule would give it. Null if there are none, or
  /// if it has nothing to continue them with.
  private Mirrors.@Nullable Settings direct(String vm) throws IOException {
    if (!Names.isValid(vm) || context.internals().vmDirectory().guest(vm).isEmpty()) {
      return null;
    }
    PolicyResolver.Resolved now = new PolicyResolver(context).of(vm, false);
    Membership membership = now.membership();
    Policy rule =
        membership == null || membership.isIndependent(now.policy())
            ? Policy.DEFAULT
            : RequestSettings.of(membership.rule());
    Optional<Boolean> bitmaps =
        context
            .internals()
            .mirrors()
            .bitmapsBeforeAdoption(vm)
            .or(() -> Optional.of(rule.get(Setting.BITMAPS)).filter(_ -> rule.get(Setting.DIRECT)));
    return bitmaps.isEmpty()
            || now.policy().isDefault(Setting.KEEP)
            || now.records().to().stream().noneMatch(to -> Destination.repositoryIn(to).isPresent())
        ? null
        : new Mirrors.Settings(
            RecordsPool.NAME, now.records().exclusions(), bitmaps.get(), false, true);
  }

  /// Deletes the snapshots of a disk, and merges its layers into one file.
  private void flatten(String address, List<String> deleted) {
    Varve varve = context.varve();
    DiskAddress disk = DiskAddress.parseDisk(address);
    // Each destination holds the base of its next transfer.
    varve.copies().list((_, why) -> context.warn(why.reason())).stream()
        .filter(copy -> copy.disk().equals(address))
        .forEach(copy -> varve.copies().forget(disk, copy.to()));
    List<DiskAddress> snapshots =
        varve.snapshots().list(disk).stream().map(each -> disk.at(each.name())).toList();
    if (!snapshots.isEmpty()) {
      varve.snapshots().delete(snapshots, Duration.ZERO);
      deleted.add(address);
    }
    // This includes the merges that were postponed while the VM ran.
    if (varve.disks().show(disk).depth() > 1) {
      varve.pools().collect(Objects.requireNonNull(disk.pool()), false);
    }
  }
}
