// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.Problem;
import io.varve.api.Response;
import io.varve.api.host.HostTakenOver;
import io.varve.api.host.TakeOverHost;
import io.varve.api.host.TakeoverOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.shared.LockMonitor;
import io.varve.engine.view.Internals;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.auth.Caller;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.failover.ClusterEvents;
import io.varve.ops.failover.VmRecords;
import io.varve.ops.sharing.ClusterSettings;
import io.varve.server.runtime.PeriodicTasks;
import io.varve.server.runtime.ServerLog;
import java.io.Closeable;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// The takeover operations of a server, and its background tasks while it is in a cluster.
public final class TakeoverService {
  private static final Duration DETECT = Duration.ofMillis(250);
  private static final Duration RETURN = Duration.ofSeconds(1);
  private static final Duration RECONCILE = Duration.ofMillis(500);
  private static final Duration STATUS = Duration.ofSeconds(2);
  private static final Duration REPORT = Duration.ofSeconds(5);
  private static final Duration ADOPTION = Duration.ofMinutes(1);

  private final Varve varve;
  private final Dispatcher dispatcher;
  private final ServerLog log;
  private final LocalVms local;
  private volatile @Nullable TakeoverHandlers handlers;
  private volatile @Nullable HostReporter currentReporter;

  private TakeoverService(
      Varve varve, Dispatcher dispatcher, Map<String, String> environment, ServerLog log) {
    this.local = new LocalVms(varve, environment, log);
    this.varve = varve;
    this.dispatcher = dispatcher;
    this.log = log;
  }

  /// @param environment the server's environment variables
  public static TakeoverService register(
      Varve varve,
      Dispatcher dispatcher,
      Map<String, String> environment,
      PeriodicTasks tasks,
      ServerLog log) {
    TakeoverService service = new TakeoverService(varve, dispatcher, environment, log);
    Handlers table = dispatcher.handlers();
    table.add(
        TakeoverOperations.TAKE_OVER,
        (request, context) -> service.handlers().takeOver(request, context));
    table.add(
        TakeoverOperations.PLAN, (request, context) -> service.handlers().plan(request, context));
    dispatcher.membership().whileMember(cluster -> service.start(cluster, tasks.group()));
    return service;
  }

  /// Tells the other hosts that this server stops in order, so that they do not take its host over.
  public void disarm() {
    HostReporter reporter = currentReporter;
    try {
      if (reporter != null) {
        reporter.stop(notices());
        currentReporter = null;
      }
    } catch (ApiException e) {
      log.warning("other hosts may take this stop for a failure: " + e.getMessage());
    }
  }

  private StopNotices notices() {
    return new StopNotices(Internals.of(varve).takeovers(), log);
  }

  private TakeoverHandlers handlers() {
    TakeoverHandlers current = handlers;
    if (current == null) {
      throw new ApiException(
          Problem.of(409, "no-cluster", "this host is in no cluster", "See varve help cluster."));
    }
    return current;
  }

  private Closeable start(Cluster cluster, PeriodicTasks.Group tasks) {
    TakeoverRecords records = new TakeoverRecords(cluster.store());
    ClusterEvents events = new ClusterEvents(cluster.store(), context(log::warning).clock());
    TakeoverLocks locks = new TakeoverLocks(cluster);
    HostReporter reporter = new HostReporter(varve, records, cluster);
    currentReporter = reporter;

    ReturningHost returning =
        new ReturningHost(
            Internals.of(varve).takeovers(),
            records,
            locks,
            cluster.hostId(),
            log,
            context(log::warning).home(),
            events);
    FailureDetector detector =
        new FailureDetector(cluster, records, locks, notices(), this::takeOver, System::nanoTime);
    tasks.start("takeover-cleanup", RETURN, _ -> returning.check());
    tasks.start("failure-detection", DETECT, _ -> detector.check());
    tasks.start("takeover-arming", DETECT, _ -> reporter.reportOnceLeased());
    tasks.start("host-report", REPORT, _ -> reporter.reportHost());
    List<DiskAddress> unannounced = new ArrayList<>();
    LockMonitor nfs = Internals.of(varve).takeovers().monitorLocks();
    tasks.start("host-status", STATUS, _ -> reporter.reportStatus(nfs.failedDisks()));
    tasks.start("nfs-locks", RETURN, _ -> announce(nfs, unannounced, events));
    tasks.start(
        "cluster-events",
        STATUS,
        round -> events.deliver(cluster.hostId(), context(round::fail)).forEach(round::fail));
    tasks.start("cluster-settings", REPORT, round -> shareSettings(cluster, false, round));
    tasks.start("new-settings", ADOPTION, round -> shareSettings(cluster, true, round));
    VmRecords vms = new VmRecords(cluster.store());
    tasks.start("vm-record-copy", REPORT, _ -> vms.saveCopy(context(log::warning).home()));
    tasks.start(
        "vm-reconcile",
        RECONCILE,
        new VmReconciler(cluster, local, vms, records, locks, events)::run);
    LegacyCopies copies = new LegacyCopies(cluster, local.engine(), records, vms);
    tasks.start("legacy-copies", REPORT, _ -> copies.deleteObsolete());
    handlers = new TakeoverHandlers(copies, local, locks, events);
    return () -> {
      handlers = null;
      tasks.stop();
      disarm();
      currentReporter = null;
      // In the background, because a check may be waiting for the NFS server.
      Thread.ofPlatform().daemon().name("nfs-locks-close").start(() -> close(nfs));
    };
  }

  /// @param lost keeps the disks until the cluster has a quorum to store the event
  private void announce(LockMonitor monitor, List<DiskAddress> lost, ClusterEvents events)
      throws IOException {
    if (lost.addAll(monitor.check())) {
      log.error(HostReporter.lostLocks(lost));
    }
    if (!lost.isEmpty()) {
      events.hostFailed(
          Internals.of(varve).owners().self().name(),
          lost.stream().map(DiskAddress::pool).distinct().toList(),
          lost.stream().map(disk -> ScheduleSubject.disk(disk.toString())).toList(),
          HostReporter.lostLocks(lost));
      lost.clear();
    }
  }

  private void close(LockMonitor monitor) {
    try {
      monitor.close();
    } catch (IOException e) {
      log.warning("cannot release a lock: " + e.getMessage());
    }
  }

  private void shareSettings(Cluster cluster, boolean adopt, PeriodicTasks.Round round)
      throws IOException {
    ClusterSettings.synchronize(context(log::warning), cluster, adopt)
        .forEach(problem -> round.fail(problem.detail()));
  }

  private OperationContext context(Consumer<String> warnings) {
    return dispatcher.context(
        Caller.trusted("cluster", Channel.SCHEDULE),
        new Observer() {
          @Override
          public void progress(String phase, long doneBytes, long totalBytes) {}

          @Override
          public void warning(String message) {
            warnings.accept(message);
          }
        });
  }

  private void takeOver(TakeOverHost request) {
    log.warning("the lease of %s has expired: taking it over".formatted(request.host()));
    Response<HostTakenOver> response =
        dispatcher
            .client(Caller.trusted("takeover", Channel.SCHEDULE))
            .call(TakeoverOperations.TAKE_OVER, request, Observer.NONE);
    response.warnings().forEach(log::warning);
    TakeoverText.lines(response.result()).forEach(log::info);
  }
}
