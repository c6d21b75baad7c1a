// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.recovery;

import io.varve.api.ApiException;
import io.varve.api.Permission;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.recovery.RestoreVmBuilder;
import io.varve.api.recovery.RestoredVm;
import io.varve.backup.Backup;
import io.varve.backup.Repository;
import io.varve.engine.VarveException;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.DiskPlacement;
import io.varve.ops.OperationContext;
import io.varve.ops.auth.Authorization;
import io.varve.ops.machine.VmResults;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.repository.RepositoryArchive;
import java.io.IOException;
import java.util.Comparator;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;

/// A restore over an existing VM. `replace` and `toOriginal` both mean that, and where the VM has
/// its disks decides what is written.
public final class Replacement {
  private Replacement() {}

  /// The request with exactly the field that selects its target.
  static RestoreVm resolve(
      RestoreVm request, Destination source, String vm, OperationContext context)
      throws IOException {
    if (!request.replace() && !request.toOriginal()) {
      if (request.restart()) {
        throw ApiException.usage("`restart` needs `replace`", "add `replace`, or use `start`");
      }
      return request;
    }
    if (request.failback() || request.disksOnly() || request.as() != null) {
      throw ApiException.usage(
          "`%s` excludes `failback`, `disksOnly` and `as`"
              .formatted(request.toOriginal() ? "toOriginal" : "replace"),
          "omit them, or restore into new disks");
    }
    RestoreVmBuilder resolved = request.toBuilder();
    boolean images;
    if (context.internals().vmDirectory().guest(vm).isPresent()
        || request.pool() == null && context.internals().vmDirectory().find(vm).isPresent()) {
      images = context.storage(vm).restoresImages(request.toOriginal());
    } else {
      boolean direct = source.isRepository() && wasDirect(request, source, vm, context);
      images = direct || request.toOriginal();
      if (direct && request.pool() == null) {
        String pool = RecordsPool.choose(null, context);
        RecordsPool.createIfMissing(pool, context);
        resolved.pool(pool);
      }
    }
    if (images) {
      Authorization.require(
          context.caller(), Permission.ADMINISTER, "a write to images outside the pools");
      if (request.live()) {
        throw ApiException.usage(
            "`live` needs a VM whose disks are in a pool", "use `start` instead");
      }
    }
    return resolved.toOriginal(images).replace(!images).build();
  }

  private static boolean wasDirect(
      RestoreVm request, Destination source, String vm, OperationContext context)
      throws IOException {
    try (Repository repository = RepositoryAccess.open(context, source.name(), request.asOf())) {
      return repository.list().backups().stream()
          .filter(each -> each.manifest().name().equals(vm) && !each.isSaved())
          .max(Comparator.comparing(Backup::time))
          .filter(each ->
              RepositoryArchive.placement(each.manifest().settings(), context)
                  == DiskPlacement.DIRECT)
          .isPresent();
    }
  }

  /// The restore over a VM that no process is working on.
  public static Optional<Restores.Spec> interrupted(String vm, OperationContext context) {
    return context.internals().restores().interrupted().stream()
        .filter(each -> each.name().equals(vm))
        .flatMap(each -> Stream.ofNullable(each.spec()))
        .findFirst();
  }

  /// True if a request with `restart` starts the guest: it is running, or an interrupted one has
  /// powered it off.
  public static boolean restarts(String vm, OperationContext context) {
    return isRunning(vm, context)
        || interrupted(vm, context).filter(spec -> spec.mode() == Restores.Mode.START).isPresent();
  }

  /// False for an unregistered domain, which may be another VM.
  static boolean isRunning(String vm, OperationContext context) {
    return context.internals().vmDirectory().find(vm).isPresent()
        && VmResults.isActive(context.internals().rollbacks().inspect(vm));
  }

  /// Powers the guest off for a restore that starts it. If that fails before it has changed
  /// anything, the guest boots from its present disks.
  static RestoredVm withGuestOff(
      String vm, OperationContext context, Supplier<RestoredVm> restore) {
    context.internals().hypervisors().powerOff(vm);
    try {
      return restore.get();
    } catch (VarveException | ApiException e) {
      try {
        if (interrupted(vm, context).isEmpty() && !isRunning(vm, context)) {
          context.internals().hypervisors().start(vm);
          context.warn("VM '%s' was powered off, and has been started again".formatted(vm));
        }
      } catch (VarveException again) {
        context.warn(
            "VM '%s' was powered off, and did not start again: %s".formatted(vm, again.reason()));
      }
      throw e;
    }
  }
}
