// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import io.varve.api.ApiException;
import io.varve.api.Operation;
import io.varve.api.Problem;
import io.varve.api.migration.AbortMigration;
import io.varve.api.migration.FinishMigration;
import io.varve.api.migration.MigrateVm;
import io.varve.api.migration.MigratedVm;
import io.varve.api.migration.MigrationOperations;
import io.varve.api.migration.PeerMigrationOperations;
import io.varve.api.migration.PeerMigrationOperations.Acknowledgement;
import io.varve.api.migration.PeerMigrationOperations.GuestReport;
import io.varve.api.migration.PreparedMigration;
import io.varve.api.migration.VmMigration;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Host;
import io.varve.engine.shared.Migration;
import io.varve.engine.view.Internals;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.failover.VmMoves;
import io.varve.ops.failover.VmRecord;
import io.varve.ops.vm.VmAddresses;
import io.varve.server.disk.DiskService;
import io.varve.server.disk.OutgoingDisks;
import io.varve.server.runtime.PeriodicTasks;
import io.varve.server.runtime.ServerLog;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;

/// Adds migration to a server: its operations, its peer services and its monitor.
public final class MigrationService {
  private final MigrationParts parts;
  private final Peers peers;
  private final MigrationSource source;
  private final MigrationTarget target;
  private final MigrationDriver driver;

  private MigrationService(MigrationParts parts) {
    this.parts = parts;
    this.peers = parts.peers();
    this.source = new MigrationSource(parts);
    this.target = new MigrationTarget(parts);
    this.driver = new MigrationDriver(parts, source);
  }

  /// @param folder of the server's sockets
  /// @param environment the server's environment variables
  public static void register(
      Varve varve,
      DiskService disks,
      Dispatcher dispatcher,
      Path folder,
      Map<String, String> environment,
      PeriodicTasks tasks,
      ServerLog log) {
    Peers peers = new Peers(dispatcher.membership());
    Path socket = folder.resolve(DiskHost.NBD_SOCKET);
    MigrationService service =
        new MigrationService(new MigrationParts(varve, disks, peers, socket, environment, log));
    service.registerOperations(dispatcher.handlers());
    service.registerSteps(dispatcher.handlers());
    dispatcher.membership().whileMember(cluster -> service.start(cluster, tasks.group()));
  }

  private Closeable start(Cluster cluster, PeriodicTasks.Group tasks) {
    Closeable relay = cluster.listen(OutgoingDisks.RELAY, parts.disks().outgoing()::serve);
    Closeable tunnel = cluster.listen(LibvirtTunnel.SERVICE, target::serveTunnel);
    MigrationMonitor monitor = new MigrationMonitor(parts, source, driver);
    parts.disks().incoming().use(peers);
    monitor.start(tasks);
    tasks.start(
        "unregistered-domains",
        Duration.ofSeconds(30),
        _ -> new HostMaintenance(parts, driver).reportUnregistered());
    return () -> {
      try (relay;
          tunnel) {
        tasks.stop();
        parts.disks().incoming().use(null);
      }
    };
  }

  private void registerOperations(Handlers handlers) {
    HostMaintenance maintenance = new HostMaintenance(parts, driver);
    handlers.add(MigrationOperations.LIST, (_, context) -> list(context));
    handlers.add(MigrationOperations.MIGRATE, this::migrate);
    handlers.add(MigrationOperations.PREPARE, this::prepare);
    handlers.add(MigrationOperations.FINISH, this::finish);
    handlers.add(MigrationOperations.ABORT, this::abort);
    handlers.add(MigrationOperations.BEGIN_MAINTENANCE, maintenance::begin);
    handlers.add(MigrationOperations.PLAN_MAINTENANCE, (request, _) -> maintenance.plan(request));
    handlers.add(MigrationOperations.END_MAINTENANCE, (request, _) -> maintenance.end(request));
  }

  private interface Step<Q> {
    void run(Q request, Host origin) throws IOException;
  }

  private <Q extends Record> void add(
      Handlers handlers, Operation<Q, Acknowledgement> operation, Step<Q> step) {
    handlers.add(
        operation,
        (request, context) -> {
          step.run(request, peers.origin(context));
          return new Acknowledgement();
        });
  }

  private void registerSteps(Handlers handlers) {
    handlers.add(PeerMigrationOperations.OFFER, (offer, _) -> target.accept(offer));
    handlers.add(
        PeerMigrationOperations.FIND_GUEST,
        (query, _) -> new GuestReport(target.find(query).name()));
    handlers.add(PeerMigrationOperations.COMPLETE, (q, _) -> target.finish(q.migration()));
    handlers.add(PeerMigrationOperations.DESCRIBE, (q, _) -> source.describe(q.migration()));
    add(handlers, PeerMigrationOperations.DISCARD_GUEST, (query, _) -> target.discard(query));
    add(handlers, PeerMigrationOperations.ANNOUNCE, source::observe);
    add(
        handlers,
        PeerMigrationOperations.ARRIVE,
        (q, _) -> parts.disks().outgoing().confirmArrival(q.migration()));
    add(handlers, PeerMigrationOperations.UNREGISTER, (q, _) -> source.unregister(q.migration()));
    add(handlers, PeerMigrationOperations.HAND_OVER, (q, _) -> source.handOver(q));
  }

  private static List<VmMigration> list(OperationContext context) {
    return Internals.of(context.varve()).migrations().list().stream()
        .map(MigrationResults::of)
        .toList();
  }

  /// Checks the quorum, and that the caller sees all pools of the VM.
  private ClusterView admit(String vm, OperationContext context) {
    ClusterView view = peers.cluster().view().requireQuorum();
    Internals.of(context.varve()).migratingGuests().recordedDisks(vm);
    for (DiskAddress disk : parts.guests().recordedDisks(vm)) {
      String pool = Objects.requireNonNull(disk.pool());
      if (!context.caller().sees(pool)) {
        throw new ApiException(
            Problem.of(403, "forbidden", "VM '" + vm + "' has a disk in another pool", null));
      }
      context.concerns(pool);
    }
    return view;
  }

  /// The host that runs a VM, or that ran it last.
  private Host hostOf(String vm) {
    List<DiskOwner> owners = parts.owners().ofVm(vm);
    Optional<DiskOwner> running = owners.stream().filter(DiskOwner::isExclusive).findFirst();
    if (running.isPresent()) {
      return running.get().host();
    }
    return parts.guests().find(vm) != null || owners.isEmpty()
        ? parts.owners().self()
        : owners.getFirst().host();
  }

  /// The owner rows follow a start or a stop only after two seconds, so the VM's host updates them.
  private boolean isOff(String vm) {
    if (parts.guests().find(vm) != null) {
      parts.owners().recordVms();
    }
    return parts.owners().ofVm(vm).stream().noneMatch(DiskOwner::isExclusive);
  }

  private MigratedVm migrate(MigrateVm request, OperationContext context) throws IOException {
    ClusterView view = admit(request.vm(), context);
    VmMoves moves = new VmMoves(context, peers.cluster());
    VmRecord off = moves.find(request.vm()).filter(_ -> isOff(request.vm())).orElse(null);
    if (off != null) {
      Member home = view.find(off.host()).orElse(null);
      Host source = new Host(off.host(), home == null ? "" : home.name());
      Targets.require(view, request.host(), source);
      return home != null && home.alive() && !peers.isSelf(source)
          ? peers.forward(source, MigrationOperations.MIGRATE, request, context)
          : moves.move(off, view.named(request.host()));
    }
    Host from = hostOf(request.vm());
    Host to = Targets.require(view, request.host(), from);
    return peers.isSelf(from)
        ? driver.migrate(request.vm(), to, context)
        : peers.forward(from, MigrationOperations.MIGRATE, request, context);
  }

  private PreparedMigration prepare(MigrateVm request, OperationContext context) {
    ClusterView view = admit(request.vm(), context);
    Host from = hostOf(request.vm());
    Host to = Targets.require(view, request.host(), from);
    if (!peers.isSelf(from)) {
      return peers.forward(from, MigrationOperations.PREPARE, request, context);
    }
    List<String> cached = source.cachedDevices(request.vm());
    if (!cached.isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' uses the host's page cache for %s, so a migration could corrupt its data"
              .formatted(request.vm(), String.join(", ", cached)),
          "Start QEMU with cache=none on both hosts.");
    }
    MigrationSource.Begun begun = source.begin(request.vm(), to, Migration.Mode.PREPARED, null);
    return new PreparedMigration(
        MigrationResults.of(begun.migration()),
        begun.target().socket(),
        begun.migration().servedDisks().stream().map(disk -> disk.address().toString()).toList(),
        begun.target().files(),
        source.vhostSockets(begun));
  }

  private Migration inProgress(String vm, OperationContext context) {
    admit(vm, context);
    return source
        .ofVm(vm)
        .orElseThrow(() ->
            new ApiException(
                Problem.of(
                    404,
                    "migration-not-found",
                    "VM '%s' is not migrating; it is on host '%s'".formatted(vm, hostOf(vm).name()),
                    null)));
  }

  private MigratedVm finish(FinishMigration request, OperationContext context) throws IOException {
    Migration migration = inProgress(request.vm(), context);
    String address = request.address();
    return peers.isSelf(migration.target())
        ? target.finish(migration, address == null ? null : VmAddresses.parse(address))
        : peers.forward(migration.target(), MigrationOperations.FINISH, request, context);
  }

  private VmMigration abort(AbortMigration request, OperationContext context) throws IOException {
    Migration migration = inProgress(request.vm(), context);
    if (!peers.isSelf(migration.source())) {
      return peers.forward(migration.source(), MigrationOperations.ABORT, request, context);
    }
    driver.abort(migration, request.force(), context);
    return MigrationResults.of(migration);
  }
}
