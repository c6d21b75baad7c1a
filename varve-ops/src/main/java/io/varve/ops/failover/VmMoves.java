// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.failover;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.migration.MigratedVm;
import io.varve.engine.DiskAddress;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.shared.VmPower;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.Member;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;

/// Moves VMs that are off between hosts, by assigning their records. Their old host may be down.
public final class VmMoves {
  /// The code of the refusal to preview an operation that would move the VM first.
  private static final String STRANDED = "vm-stranded";

  private static final Duration PATIENCE = Duration.ofMinutes(2);

  private final OperationContext context;
  private final Cluster cluster;
  private final VmRecords records;

  public VmMoves(OperationContext context, Cluster cluster) {
    this.context = context;
    this.cluster = cluster;
    this.records = new VmRecords(cluster.store());
  }

  private static ApiException refusal(String code, String detail, String cure) {
    return new ApiException(Problem.of(409, code, detail, cure));
  }

  /// The record of a listed VM.
  public Optional<VmRecord> find(String vm) {
    return Optional.ofNullable(ClusterVms.sharedId(context, vm))
        .flatMap(records::get)
        .map(VmRecords.Stored::value);
  }

  /// The record of a VM that no host can act on: its host is down, or has not defined it.
  static Optional<VmRecord> stranded(OperationContext context, String vm) {
    Cluster cluster = context.cluster().orElse(null);
    if (cluster == null
        || context.internals().migratingGuests().find(vm) != null
        || !cluster.recentView().hasQuorum()) {
      return Optional.empty();
    }
    return new VmMoves(context, cluster)
        .find(vm)
        .filter(each ->
            each.isArriving() || cluster.view().find(each.host()).filter(Member::alive).isEmpty());
  }

  /// Refuses the preview of an operation for which [#fetch] would move the VM.
  public static void requireReachable(OperationContext context, String vm) {
    VmRecord record = stranded(context, vm).orElse(null);
    if (record != null) {
      VmMoves moves = new VmMoves(context, context.cluster().orElseThrow());
      throw refusal(
          STRANDED,
          "VM '%s' is on %s, which is down or cannot define it".formatted(vm, moves.hostOf(record)),
          "Move it here first: varve vm migrate %s %s".formatted(vm, moves.self().name()));
    }
  }

  /// Moves a VM to this host if it is off and its own host cannot act on it.
  ///
  /// @param starting the caller starts it next. Otherwise a VM that should run is refused, because
  ///   this host would start it during the caller's operation
  public static void fetch(OperationContext context, String vm, boolean starting) {
    VmRecord record = stranded(context, vm).orElse(null);
    if (record == null) {
      return;
    }
    VmMoves moves = new VmMoves(context, context.cluster().orElseThrow());
    String from = moves.hostOf(record);
    if (record.run().wanted() && !starting) {
      throw refusal(
          "vm-refused",
          "VM '%s' should run on %s, which is down or cannot define it".formatted(vm, from),
          "First run 'varve vm start %s' or 'varve vm stop %1$s'.".formatted(vm));
    }
    moves.move(record, moves.self());
    context.warn(
        "VM %s has moved from %s to this host, as that host's server last recorded it"
            .formatted(vm, from));
  }

  /// Fails if somebody has started the VM on a host whose server is down.
  static void requireUnused(OperationContext context, VmRecord vm) {
    Takeovers engine = context.internals().takeovers();
    context
        .cluster()
        .orElseThrow()
        .recentView()
        .find(vm.host())
        .filter(host -> !host.alive() && engine.metadataServer(vm.pools().getFirst()) != null)
        .ifPresent(host ->
            context.warn(
                "if %s has crashed, CephFS blocks this command until: varve host takeover %1$s"
                    .formatted(host.name())));
    engine.requireUnused(vm.vm());
  }

  private Member self() {
    return cluster.view().requireQuorum().find(cluster.hostId()).orElseThrow();
  }

  private String hostOf(VmRecord vm) {
    return cluster
        .recentView()
        .find(vm.host())
        .map(host -> "host " + host.name())
        .orElse("a removed host");
  }

  /// Moves a VM, and waits until the target has defined it. If its host is up, call this there.
  public MigratedVm move(VmRecord vm, Member target) {
    long start = System.nanoTime();
    List<DiskOwner> owners =
        context.internals().owners().list().stream()
            .filter(each -> vm.vm().disks().contains(each.disk()))
            .toList();
    requireMovable(vm, target, owners);
    if (!vm.host().equals(cluster.hostId())) {
      requireUnused(context, vm);
    }
    records.update(vm.id(), now -> assign(now, vm.host(), target));
    VmRecord moved =
        records
            .await(
                vm.id(),
                now -> !now.isArriving() || now.run().problem() != null,
                PATIENCE,
                () -> context.progress("moving VM " + vm.name(), 0, 0))
            .orElseThrow(() -> refusal("conflict", "VM '" + vm.name() + "' was removed", ""));
    if (moved.isArriving() || !moved.host().equals(target.id())) {
      if (cluster.view().find(vm.host()).filter(Member::alive).isPresent()) {
        records.update(vm.id(), now -> now.isArriving() ? reassign(now, vm.host()) : now);
      }
      throw refusal(
          "vm-refused",
          "cannot move VM '%s': %s"
              .formatted(
                  vm.name(),
                  Objects.requireNonNullElse(
                      moved.run().problem(), target.name() + " has not defined it")),
          "See where it is now: varve cluster status");
    }
    return new MigratedVm(
        vm.name(),
        cluster.recentView().find(vm.host()).map(Member::name).orElse("a removed host"),
        target.name(),
        context.internals().migratingGuests().recordedDisks(vm.name()).stream()
            .map(DiskAddress::toString)
            .toList(),
        (System.nanoTime() - start) / 1000,
        0);
  }

  private void requireMovable(VmRecord vm, Member target, List<DiskOwner> owners) {
    HostStatus status = HostStatus.all(cluster.store()).get(target.id());
    if (status == null || !status.pools().containsAll(vm.pools())) {
      throw refusal(
          "no-target",
          "host '%s' cannot use the pools of VM '%s'".formatted(target.name(), vm.name()),
          "Choose another host: varve cluster status");
    }
    for (DiskOwner owner : owners) {
      if (owner.isExclusive()) {
        throw refusal(
            "busy",
            "host '%s' has disk '%s' in use".formatted(owner.host().name(), owner.address()),
            "If the VM has just stopped, try again. If it has a managed save, start it first.");
      }
    }
  }

  /// The VM's own host brings the record up to date, so that the move loses nothing.
  private VmRecord assign(VmRecord vm, UUID from, Member target) {
    if (!vm.host().equals(from)) {
      throw refusal("conflict", "VM '" + vm.name() + "' has moved meanwhile", "Try again.");
    }
    Takeovers engine = context.internals().takeovers();
    String name =
        from.equals(cluster.hostId()) && !vm.isArriving() ? engine.registered().get(vm.id()) : null;
    PortableVm current = name == null ? null : engine.describe(name);
    VmRecord fresh = vm;
    if (name != null && current != null) {
      VmPower power = engine.power(name);
      if (power == VmPower.RUNNING) {
        throw refusal("conflict", "VM '" + name + "' has been started meanwhile", "Try again.");
      }
      fresh =
          vm.with(current, engine.poolsOf(current))
              .withFirmware(engine.saveFirmware(vm.id(), current, vm.firmware()))
              .with(
                  power == VmPower.STOPPED && vm.run().boot() != null
                      ? VmRecord.Run.OFF
                      : vm.run());
    }
    if (fresh.obstacle() != null || fresh.lacksVariables()) {
      throw refusal(
          "vm-refused",
          "VM '%s' cannot leave %s: %s"
              .formatted(
                  vm.name(),
                  hostOf(vm),
                  Objects.requireNonNullElse(
                      fresh.obstacle(), "its UEFI variables have not been copied")),
          "Remove the cause on that host, or unregister the VM: varve vm remove " + vm.name());
    }
    return reassign(fresh, target.id());
  }

  private static VmRecord reassign(VmRecord vm, UUID host) {
    return vm.assignedTo(host)
        .with(vm.run().wanted() ? VmRecord.Run.due(vm.run().requested()) : VmRecord.Run.OFF);
  }
}
