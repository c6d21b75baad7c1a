// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.recovery;

import io.varve.api.ApiException;
import io.varve.engine.DiskAddress;
import io.varve.engine.Names;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Verifications;
import io.varve.ops.OperationContext;
import io.varve.ops.repository.SelectedBackup;
import java.io.Closeable;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Boots a backup: restores its disks under a temporary name, tests that copy, and deletes it.
final class BackupVerification {
  private BackupVerification() {}

  /// @param spec of the VM in the backup, with the pool that takes the copy
  static Verifications.Outcome run(
      OperationContext context,
      String repository,
      Verifications.Spec spec,
      @Nullable String snapshot)
      throws IOException {
    String pool = spec.pool();
    if (pool == null) {
      throw ApiException.usage(
          "a backup is tested in a pool, which needs space for its disks", "add `pool` POOL");
    }
    SelectedBackup backup = SelectedBackup.select(context, repository, spec.vm(), snapshot, null);
    String name = Names.withSuffix(spec.vm(), "-verify-%.8s".formatted(UUID.randomUUID()));
    Restores.Spec copy =
        new Restores.Spec(
            backup.toString(),
            spec.vm(),
            null,
            pool,
            name,
            spec.libvirt(),
            false,
            Restores.Mode.DISKS_ONLY,
            null,
            spec.exclude(),
            false);
    Restores restores = Restores.of(context.varve());
    List<Restores.Disk> disks = new ArrayList<>();
    try (Closeable _ = () -> delete(context, copy, disks)) {
      disks.addAll(restores.restore(copy, RestoreHandlers.transport(context, copy), false).disks());
      return Verifications.of(context.varve())
          .verify(
              new Verifications.Spec(
                  pool, name, spec.pattern(), spec.timeout(), spec.libvirt(), spec.exclude()),
              null);
    }
  }

  private static void delete(
      OperationContext context, Restores.Spec copy, List<Restores.Disk> disks) {
    Restores restores = Restores.of(context.varve());
    restores.pending().stream()
        .filter(each -> each.pool().equals(copy.pool()) && each.name().equals(copy.name()))
        .forEach(restores::abort);
    for (Restores.Disk disk : disks) {
      context
          .varve()
          .disks()
          .delete(DiskAddress.disk(copy.pool(), disk.name()), true, Duration.ZERO);
    }
  }
}
