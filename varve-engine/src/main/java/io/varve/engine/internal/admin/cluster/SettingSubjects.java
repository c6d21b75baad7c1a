// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.cluster;

import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.protection.replication.source.FollowFiles;
import io.varve.engine.internal.protection.restore.BootTestLabels;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.shared.SharedPools.Subject;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/// Implements [io.varve.engine.shared.SharedPools#subjectOf].
final class SettingSubjects {
  private static final Subject UNKNOWN = new Subject(List.of(), false, null);

  private final Context context;
  private final VmCatalog vms;

  SettingSubjects(Context context) {
    this.context = context;
    this.vms = new VmCatalog(context);
  }

  Subject of(String folder, String name, String text) throws IOException {
    try {
      return switch (folder) {
        case "follows" -> of(FollowFiles.decode(text));
        case "verify" -> ofBootTest(Args.decode(text));
        default -> new Subject(poolsOfVm(UUID.fromString(name)), true, null);
      };
    } catch (IllegalArgumentException | IllegalStateException _) {
      // Upkeep reports damaged files.
      return UNKNOWN;
    }
  }

  private Subject of(FollowFiles.Follow follow) throws IOException {
    String to = follow.destination();
    UUID disk = follow.disk();
    if (follow.vm() != null) {
      return new Subject(poolsOfVm(follow.vm()), true, to);
    }
    if (disk != null) {
      Optional<PoolRow> pool =
          context.read(tx -> tx.disk(disk).flatMap(row -> tx.pool(row.pool())));
      return new Subject(pool.map(PoolRow::name).stream().toList(), true, to);
    }
    // A pool, or a VM or disk in the file of an earlier release.
    ScheduleSubject named =
        ScheduleSubject.parse(follow.subject()).orElse(ScheduleSubject.pool(follow.subject()));
    return new Subject(
        named.kind() == ScheduleSubject.Kind.VM
            ? vms.pools(named.name())
            : List.of(named.name().replaceFirst("/.*", "")),
        false,
        to);
  }

  private Subject ofBootTest(Args test) throws IOException {
    UUID vm = test.idOrNull(BootTestLabels.VM_ID);
    String pool = test.textOrNull("pool");
    return vm != null
        ? new Subject(poolsOfVm(vm), true, null)
        : new Subject(pool == null ? vms.pools(test.text("vm")) : List.of(pool), false, null);
  }

  private List<String> poolsOfVm(UUID id) throws IOException {
    String name = vms.listedName(id).orElse(null);
    return name == null ? List.of() : vms.pools(name);
  }
}
