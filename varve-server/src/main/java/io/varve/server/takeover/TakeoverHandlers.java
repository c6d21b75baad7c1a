// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Problem;
import io.varve.api.host.HostTakenOver;
import io.varve.api.host.PoolTakeover;
import io.varve.api.host.ShowTakeoverPlan;
import io.varve.api.host.TakeOverHost;
import io.varve.api.host.TakeoverPlan;
import io.varve.engine.VarveException;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.view.Internals;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.failover.ClusterEvents;
import io.varve.ops.sharing.CephAdmin;
import io.varve.server.cluster.StartupLease;
import io.varve.server.takeover.TakeoverRecords.HostReport;
import io.varve.server.takeover.TakeoverRecords.PoolReport;
import java.io.IOException;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/// Decides whether a host may be taken over, and runs the steps.
final class TakeoverHandlers {
  private final Cluster cluster;
  private final TakeoverRecords records;
  private final TakeoverLocks locks;
  private final LegacyCopies copies;
  private final LocalVms local;
  private final ClusterEvents events;

  /// The last failure of an automatic takeover of each host, which is repeated until it succeeds.
  private final Map<UUID, String> failures = new ConcurrentHashMap<>();

  TakeoverHandlers(LegacyCopies copies, LocalVms local, TakeoverLocks locks, ClusterEvents events) {
    this.events = events;
    this.cluster = copies.cluster();
    this.records = copies.records();
    this.copies = copies;
    this.local = local;
    this.locks = locks;
  }

  private static ApiException refusal(String code, String detail, String cure) {
    return new ApiException(Problem.of(409, code, detail, cure));
  }

  /// Why a host's failure would not start a takeover; null if it would.
  static @Nullable String suspended(
      Cluster cluster, ClusterView view, Member host, HostReport report) {
    if (!view.allowsTakeover()) {
      return "the cluster has fewer than three members";
    }
    if (host.maintenance()) {
      return "the host is in maintenance";
    }
    if (!host.alive() && StartupLease.isHeld(cluster.store(), host.id())) {
      return "its server is starting";
    }
    return report.armed() ? null : "its server was stopped, or it has been taken over";
  }

  /// After a rebuild of the store, a host that is down has no report.
  private HostReport stored(Member host) {
    return records
        .host(host.id())
        .orElseGet(() -> new HostReport(host.name(), List.of(), false, List.of()))
        .withAddress(host.address());
  }

  /// A host that had lost its storage may have reported no pools. This host's pools then decide how
  /// it is fenced.
  private HostReport report(Member host, List<String> wanted, OperationContext context) {
    HostReport report = stored(host);
    if (covers(report, wanted)) {
      return report;
    }
    HostReport assumed = report.withPools(HostReporter.pools(context.varve()));
    if (!covers(assumed, wanted)) {
      List<VarveException> unreadable = Internals.of(context.varve()).sharedPools().unavailable();
      if (!unreadable.isEmpty()) {
        throw unreadable.getFirst();
      }
    }
    return assumed;
  }

  private static boolean covers(HostReport report, List<String> wanted) {
    List<String> names = report.pools().stream().map(PoolReport::name).toList();
    return !names.isEmpty() && names.containsAll(wanted);
  }

  private HostFence fence(
      ClusterView view, Member host, HostReport report, OperationContext context) {
    List<HostReport> others =
        view.hosts().stream()
            .filter(other -> !other.id().equals(host.id()))
            .map(this::stored)
            .toList();
    CephAdmin ceph =
        new CephAdmin(
            context.environment(), () -> context.progress("evicting " + host.name(), 0, 0));
    return new HostFence(
        context, records, host, new CephFence(ceph, context.clock(), report, others));
  }

  TakeoverPlan plan(ShowTakeoverPlan request, OperationContext context) {
    ClusterView view = cluster.view().requireQuorum();
    Member host = view.named(request.host());
    HostReport report = records.host(host.id()).orElseGet(() -> report(host, List.of(), context));
    return new TakeoverPlan(
        host.name(),
        suspended(cluster, view, host, report),
        fence(view, host, report, context).plan(),
        report.pools().stream()
            .map(
                pool -> new PoolTakeover(pool.name(), Enums.word(pool.mode()), pool.delaySeconds()))
            .toList(),
        new VmTakeover(context, copies, local, host).plan(view));
  }

  HostTakenOver takeOver(TakeOverHost request, OperationContext context) throws IOException {
    Integer seconds = request.waitSeconds();
    if (seconds != null && seconds < 0) {
      throw ApiException.usage("`waitSeconds` is negative", "give a number of seconds");
    }
    ClusterView view = cluster.view().requireQuorum();
    Member host = view.named(request.host());
    Member self = view.find(cluster.hostId()).orElseThrow();
    requireAllowed(view, host, self);
    String lock = TakeoverLocks.running(host.id());
    if (!locks.tryLock(lock)) {
      throw refusal(
          "busy",
          "host '" + host.name() + "' is already being taken over",
          "Wait until that has finished.");
    }
    Set<ScheduleSubject> affected = new LinkedHashSet<>();
    try {
      VmTakeover guests = new VmTakeover(context, copies, local, host);
      guests.names(request.pools()).forEach(vm -> affected.add(ScheduleSubject.vm(vm)));
      HostReport report = report(host, request.pools(), context);
      Runnable requireFailed =
          () -> requireExpired(cluster.view().requireQuorum().named(host.name()));
      HostFence fence = fence(view, host, report, context);
      List<String> fencing = fence.run(requireFailed);
      List<String> pools =
          request.pools().isEmpty()
              ? report.pools().stream().map(PoolReport::name).toList()
              : request.pools();
      guests.adoptCopies();
      Duration wait = seconds == null ? fence.lockWait() : Duration.ofSeconds(seconds);
      Takeover takeover = new Takeover(context, guests, host, wait);
      // A fenced host cannot continue with its disks, even if it has come back.
      Runnable check = fencing.isEmpty() ? requireFailed : () -> {};
      List<HostTakenOver.Disk> disks = takeover.takeDisks(pools, check);
      disks.forEach(disk -> affected.add(ScheduleSubject.disk(disk.disk())));
      List<HostTakenOver.Vm> vms = guests.move(pools, request.restart());
      takeover.requireAllDisks();
      failures.remove(host.id());
      if (!disks.isEmpty() || !vms.isEmpty() || !fencing.isEmpty()) {
        events.hostFailed(host.name(), pools, affected, "it was taken over by " + self.name());
      }
      return new HostTakenOver(host.name(), self.name(), fencing, disks, vms);
    } catch (IOException | RuntimeException e) {
      Problem problem = Problems.of(e);
      String message = "%s cannot take it over: %s".formatted(self.name(), problem.detail());
      if (context.caller().channel() == Channel.SCHEDULE
          && !problem.code().equals("no-quorum")
          && !message.equals(failures.put(host.id(), message))) {
        events.hostFailed(host.name(), request.pools(), affected, message);
      }
      throw e;
    } finally {
      locks.unlock(lock);
    }
  }

  private static void requireAllowed(ClusterView view, Member host, Member self) {
    if (host.id().equals(self.id())) {
      throw ApiException.usage(
          "a host cannot take itself over",
          "run the command on the host that should get the disks");
    }
    if (host.witness() || self.witness()) {
      throw ApiException.usage(
          "a witness has no disks", "name a host, and run the command on another host");
    }
    if (!view.allowsTakeover()) {
      throw refusal(
          "not-allowed-here",
          "a cluster of two hosts without a witness has no takeover",
          "Power the other host off, then take each disk from it: varve detach DISK --force");
    }
    requireExpired(host);
  }

  private static void requireExpired(Member host) {
    if (host.alive()) {
      throw refusal(
          "host-alive",
          "host '" + host.name() + "' is alive: its server holds a lease",
          "A lease expires five seconds after a failure. If the host has lost its storage, stop"
              + " varve serve there first.");
    }
  }
}
