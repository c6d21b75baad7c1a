// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.failover;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.cluster.ClusterOperations;
import io.varve.api.cluster.ClusterVm;
import io.varve.api.cluster.SetVm;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Shows and changes the cluster's records of VMs for a request.
public final class ClusterVms {
  private static final int MAX_ORDER = 999;

  /// A host records a new VM within a few seconds.
  private static final Duration FIRST_RECORD = Duration.ofSeconds(15);

  private ClusterVms() {}

  public static void register(Handlers handlers) {
    handlers.add(ClusterOperations.VMS, (_, context) -> list(context));
    handlers.add(ClusterOperations.SET_VM, ClusterVms::set);
  }

  /// The VMs whose pools the caller may see; empty on a single host and on a witness.
  ///
  /// @throws ApiException `no-quorum`
  public static List<ClusterVm> list(OperationContext context) {
    Cluster cluster = context.cluster().orElse(null);
    if (cluster == null) {
      return List.of();
    }
    ClusterView view = cluster.view().requireQuorum();
    if (!ClusterHealth.isHostWithQuorum(cluster, view)) {
      return List.of();
    }
    return new VmRecords(cluster.store())
        .all().stream()
            .filter(vm -> vm.pools().stream().allMatch(context.caller()::sees))
            .map(vm -> result(vm, view))
            .toList();
  }

  static ClusterVm result(VmRecord vm, ClusterView view) {
    Optional<Member> host = view.find(vm.host());
    String problem = vm.run().problem();
    if (host.isEmpty()) {
      problem = "its host was removed from the cluster";
    } else if (vm.run().wanted() && !host.get().alive()) {
      problem = "its host " + host.get().name() + " is down";
    }
    return new ClusterVm(
        vm.id(),
        vm.name(),
        host.map(Member::name).orElse(null),
        vm.pools(),
        vm.run().wanted(),
        vm.isRunning(view),
        vm.settings().restart(),
        vm.settings().order(),
        vm.vm().memoryBytes(),
        problem);
  }

  private static ClusterVm set(SetVm request, OperationContext context) {
    Integer order = request.order();
    if (order != null && (order < 0 || order > MAX_ORDER)) {
      throw ApiException.usage("`order` is " + order, "give a number from 0 to " + MAX_ORDER);
    }
    // Fails for an unknown VM.
    context.varve().vms().show(request.vm());
    Cluster cluster = context.cluster().orElse(null);
    UUID id = sharedId(context, request.vm());
    if (cluster == null || id == null) {
      throw notRecorded(request.vm());
    }
    VmRecords records = new VmRecords(cluster.store());
    records.await(
        id, _ -> true, FIRST_RECORD, () -> context.progress("waiting for its host", 0, 0));
    VmRecord changed =
        records
            .update(
                id,
                vm ->
                    vm.with(
                        new VmRecord.Settings(
                            Objects.requireNonNullElse(request.restart(), vm.settings().restart()),
                            Objects.requireNonNullElse(order, vm.settings().order()))))
            .orElseThrow(() -> notRecorded(request.vm()));
    changed.pools().forEach(context::concerns);
    return result(changed, cluster.view());
  }

  private static ApiException notRecorded(String vm) {
    return new ApiException(
        Problem.of(
            409,
            "vm-refused",
            "no cluster has a record of VM '" + vm + "'",
            "It must be a persistent libvirt domain with a disk in a shared pool. On a single"
                + " host, use 'virsh autostart'."));
  }

  /// The ID of a VM that has a disk in a shared pool; null for any other.
  static @Nullable UUID sharedId(OperationContext context, String vm) {
    List<String> pools = context.internals().poolsOfVm(vm);
    return context.internals().sharedPools().list().stream()
            .anyMatch(each -> pools.contains(each.name()))
        ? context.internals().takeovers().idOf(vm)
        : null;
  }

  /// Records that a VM which no host can act on should stay off. Returns false for any other VM.
  public static boolean stopStranded(OperationContext context, String vm) {
    VmRecord stranded = VmMoves.stranded(context, vm).orElse(null);
    if (stranded != null) {
      VmMoves.requireUnused(context, stranded);
      recordPower(context, vm, false);
    }
    return stranded != null;
  }

  /// What would lose its host if that left the cluster, one phrase each.
  public static List<String> leftOn(Cluster cluster, UUID host) {
    Stream<String> vms =
        new VmRecords(cluster.store())
            .all().stream()
                .filter(vm -> vm.host().equals(host))
                .map(vm -> "VM '" + vm.name() + "'");
    return Stream.concat(
            vms,
            UnregisteredDomains.of(cluster.store(), host).stream()
                .map(name -> "the unregistered domain '" + name + "'"))
        .toList();
  }

  /// Records that a command has started or stopped a VM. Its host would notice a start within
  /// seconds, but not the stop of a VM that was already off.
  public static void recordPower(OperationContext context, String vm, boolean running) {
    Cluster cluster = context.cluster().orElse(null);
    UUID id = cluster == null ? null : sharedId(context, vm);
    if (cluster != null && id != null) {
      UUID boot = cluster.recentView().find(cluster.hostId()).map(Member::bootId).orElse(null);
      VmRecord.Run run = running ? VmRecord.Run.running(boot) : VmRecord.Run.OFF;
      new VmRecords(cluster.store()).update(id, record -> record.with(run));
    }
  }
}
