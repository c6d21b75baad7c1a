// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.RemovedVms;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.recovery.Verifications;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Keeps the boot tests of a registered VM with its id. Those of a replica have only a name.
public final class BootTestLabels {
  public static final String VM_ID = "vm-id";

  private final Context context;
  private final VmCatalog vms;
  private final RemovedVms removed;
  private final HomeRecords schedules;

  public BootTestLabels(Context context) {
    this.context = context;
    this.vms = new VmCatalog(context);
    this.removed = new RemovedVms(context);
    this.schedules = new HomeRecords(context.config().home().resolve("verify"));
  }

  private record Stored(Verifications.Spec spec, @Nullable UUID vm, Args args) {}

  private List<Stored> stored() throws IOException {
    return schedules.all(
        context,
        args -> new Stored(VerificationsImpl.decode(args).spec(), args.idOrNull(VM_ID), args));
  }

  /// The id of the VM that a test would boot now; null for a replica.
  @Nullable UUID currentId(Verifications.Spec spec) throws IOException {
    return spec.pool() == null
            || spec.repository() != null
            || vms.pools(spec.vm()).contains(spec.pool())
        ? vms.id(spec.vm()).orElse(null)
        : null;
  }

  /// The id of the VM that a test was scheduled for.
  @Nullable UUID scheduledId(Verifications.Spec spec) throws IOException {
    return stored().stream()
        .filter(each -> each.spec.equals(spec))
        .findAny()
        .map(Stored::vm)
        .orElse(null);
  }

  /// The subjects of the tests that are scheduled for a VM or its backups.
  public List<String> subjectsOf(String vm) throws IOException {
    UUID id = vms.id(vm).orElse(null);
    List<String> subjects = new ArrayList<>();
    for (Stored each : stored()) {
      UUID tested = each.vm == null ? currentId(each.spec) : each.vm;
      if (tested == null ? each.spec.subject().equals(vm) : tested.equals(id)) {
        subjects.add(each.spec.subject());
      }
    }
    return subjects;
  }

  public void unschedule(String vm) throws IOException {
    for (String subject : subjectsOf(vm)) {
      schedules.delete(subject);
    }
  }

  /// True if the VM that a test was scheduled for is one of the [RemovedVms].
  boolean isSuspended(Verifications.Spec spec) throws IOException {
    UUID id = scheduledId(spec);
    return id != null && removed.find(id).isPresent();
  }

  void requireSameVm(Verifications.Spec spec) throws IOException {
    UUID id = scheduledId(spec);
    if (id != null && !id.equals(vms.id(spec.vm()).orElse(null))) {
      throw new NotFoundException(
          ProblemCode.VM_NOT_FOUND,
          "the VM that it was scheduled for has been removed",
          "Schedule the test again, or end it: varve vm verify --help");
    }
  }

  /// Gives each schedule the id and the current name of its VM. Idempotent.
  public void updateSchedules() throws IOException {
    Map<UUID, String> connected = vms.connected();
    for (Stored each : stored()) {
      UUID id = each.vm == null ? currentId(each.spec) : each.vm;
      String name = id == null ? each.spec.vm() : name(id, connected).orElse(each.spec.vm());
      Args args = each.args.with(VM_ID, id).with("vm", name);
      if (!name.equals(each.spec.vm())) {
        schedules.put(VerificationsImpl.decode(args).spec().subject(), args);
        schedules.delete(each.spec.subject());
      } else if (id != null && each.vm == null) {
        schedules.put(each.spec.subject(), args);
      }
    }
  }

  private Optional<String> name(UUID id, Map<UUID, String> connected) throws IOException {
    return connected.containsKey(id) ? Optional.of(connected.get(id)) : name(id);
  }

  /// A removed VM gets another name if a new VM takes its own.
  private Optional<String> name(UUID id) throws IOException {
    Optional<String> connected = vms.name(id);
    return connected.isPresent() ? connected : removed.find(id).map(RemovedVms.Removed::name);
  }

  public void deleteResults(DiskRow disk) {
    context.write(tx -> {
      RowTable<VerificationRow> results = VerificationRow.ROWS.in(tx, disk.pool());
      for (VerificationRow row : results.list()) {
        if (row.disk().equals(disk.id())) {
          results.delete(row.snapshot());
        }
      }
    });
  }

  public void relabelResults(DiskRow disk, String vm, String newName) {
    context.write(tx -> {
      RowTable<VerificationRow> results = VerificationRow.ROWS.in(tx, disk.pool());
      for (VerificationRow row : results.list()) {
        if (row.disk().equals(disk.id()) && row.vm().equals(vm)) {
          results.put(
              new VerificationRow(
                  row.disk(),
                  row.snapshot(),
                  newName,
                  row.time(),
                  row.millis(),
                  row.passed(),
                  row.detail()));
        }
      }
    });
  }
}
