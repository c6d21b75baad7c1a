// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.machine.FirmwareCoverage;
import io.varve.engine.internal.protection.replication.source.FollowedSources;
import io.varve.engine.internal.protection.replication.source.ReplicationState;
import io.varve.engine.internal.protection.replication.source.SourceHistory;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.host.LocalHost;
import io.varve.engine.internal.store.lifecycle.FollowerRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.HiddenPools;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.Replicas;
import io.varve.engine.text.Names;
import io.varve.engine.view.ReplicationLapse;
import io.varve.engine.view.VmSchedules;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.BiPredicate;
import org.jspecify.annotations.Nullable;

/// Implements [Copies] and [Replicas].
public final class CopiesImpl implements Replicas {
  /// A daily replication, with some slack.
  private static final Duration RECENT = Duration.ofHours(26);

  private final ReplicationDependencies dependencies;
  private final EngineServices services;
  private final VmSchedules schedules;
  private final ReplicationState replication;
  private final FollowedSources follows;

  public CopiesImpl(
      ReplicationDependencies dependencies, EngineServices services, VmSchedules schedules) {
    this.dependencies = dependencies;
    this.services = services;
    this.schedules = schedules;
    this.replication = new ReplicationState(dependencies.context());
    this.follows = new FollowedSources(dependencies.context(), services, schedules);
  }

  @Override
  public Connection connect(InputStream in, OutputStream out) {
    return Problems.guard(() ->
        Sender.open(dependencies, this::sendOne, new WireProtocol(in, out, "the receiver"), null));
  }

  @Override
  public Connection connect(String pool, @Nullable String disk) {
    return Problems.guard(() ->
        LocalReceiver.connect(
            new ReplicaPool(dependencies, services, dependencies.resolver().pool(pool), disk, null),
            this::sendOne));
  }

  @Override
  public Run begin(List<String> disks, Snapshotting policy) {
    return new ReplicationRun(dependencies, services, schedules, disks, policy);
  }

  @Override
  public void receive(String pool, @Nullable String disk, InputStream in, OutputStream out) {
    receive(pool, disk, null, in, out);
  }

  @Override
  public void receive(
      String pool,
      @Nullable String disk,
      @Nullable String sender,
      InputStream in,
      OutputStream out) {
    Problems.guard(() -> {
      ReplicaPool target =
          new ReplicaPool(
              dependencies, services, dependencies.resolver().pool(pool), disk, checked(sender));
      Receiver.serve(target, in, out, null);
      return true;
    });
  }

  private static @Nullable String checked(@Nullable String sender) {
    return sender == null ? null : Names.check("sender", sender);
  }

  @Override
  public ReplicaReader open(String pool) {
    return Problems.guard(
        () -> LocalReader.ofReplicas(dependencies, dependencies.resolver().pool(pool), null));
  }

  @Override
  public ReplicaReader open(InputStream in, OutputStream out, Closeable transport) {
    return Problems.guard(
        () -> new RemoteReader(new WireProtocol(in, out, "the replica's host"), transport));
  }

  @Override
  public ReplicaReader openWithMirrors(String pool) {
    return Problems.guard(
        () -> LocalReader.ofCopies(dependencies, dependencies.resolver().pool(pool)));
  }

  @Override
  public ReplicaReader openOriginals(String pool) {
    return Problems.guard(
        () -> LocalReader.ofPool(dependencies, dependencies.resolver().pool(pool)));
  }

  @Override
  public String senderName() {
    return Problems.guard(
        () -> LocalHost.senderName(LocalHost.of(dependencies.context().config().home()).name()));
  }

  @Override
  public void serveOriginals(String pool, InputStream in, OutputStream out) {
    Problems.guard(() -> {
      new ReadServer(
              LocalReader.ofPool(dependencies, dependencies.resolver().pool(pool)),
              new WireProtocol(in, out, "the reader"))
          .run();
      return true;
    });
  }

  @Override
  public ReplicaReader openDisks(List<DiskAddress> disks) {
    return LocalReader.ofDisks(dependencies, List.copyOf(disks));
  }

  @Override
  public void serve(String pool, @Nullable String sender, InputStream in, OutputStream out) {
    Problems.guard(() -> {
      LocalReader reader =
          LocalReader.ofReplicas(dependencies, dependencies.resolver().pool(pool), checked(sender));
      new ReadServer(reader, new WireProtocol(in, out, "the reader")).run();
      return true;
    });
  }

  @Override
  public Map<UUID, DiskAddress> fetch(
      ReplicaReader source, Map<String, String> names, String pool, boolean memory) {
    return Problems.guard(() ->
        new TreeFetch(dependencies, services, source, dependencies.resolver().pool(pool))
            .run(names, memory));
  }

  @Override
  public List<Group> groups(Run run, List<String> disks, String to, Listener listener) {
    return Problems.guard(
        () -> EngineCall.withCachedRows(() -> ((ReplicationRun) run).groups(disks, to, listener)));
  }

  @Override
  public void includeSettings(Run run, Settings settings) {
    ((ReplicationRun) run).includeSettings(settings);
  }

  @Override
  public void bindFollowed() {
    Problems.guard(() -> {
      follows.bind();
      return true;
    });
  }

  @Override
  public void backUp(
      Run run, List<String> disks, String to, BackupTarget target, Listener listener) {
    ((ReplicationRun) run).backUp(disks, to, target, listener);
  }

  @Override
  public boolean follow(String what, String to, boolean on) {
    return Problems.guard(() -> on ? follows.add(what, to) : follows.remove(what, to));
  }

  @Override
  public List<Followed> followed() {
    return Problems.guard(() -> EngineCall.withCachedRows(follows::all));
  }

  @Override
  public boolean isFollowed(Followed followed) {
    return Problems.reading(() -> follows.contains(followed.what(), followed.to()));
  }

  @Override
  public List<String> disks(String what) {
    return Problems.guard(() -> follows.disks(what));
  }

  @Override
  public List<CopyView> list() {
    return list((_, problem) -> {
      throw problem;
    });
  }

  @Override
  public List<CopyView> list(BiConsumer<String, VarveException> unreadable) {
    return Problems.guard(() ->
        EngineCall.withCachedRows(() -> {
          BiPredicate<ResolvedDisk, String> followed = follows.followed();
          List<CopyView> views = new ArrayList<>();
          for (PoolRow pool : dependencies.context().read(CatalogTx::pools)) {
            try {
              addViews(new PoolDirectory(pool), followed, views);
            } catch (IOException | VarveException e) {
              unreadable.accept(pool.name(), Problems.of(e));
            }
          }
          views.sort(Comparator.comparing(CopyView::disk).thenComparing(CopyView::to));
          return views;
        }));
  }

  private void addViews(
      PoolDirectory poolDir, BiPredicate<ResolvedDisk, String> followed, List<CopyView> views)
      throws IOException {
    dependencies.context().requireCurrent(poolDir);
    List<ReplicationRow> rows = replication.all(poolDir);
    Map<UUID, SavedVmState> states =
        rows.isEmpty()
            ? Map.of()
            : StateIntake.bySnapshot(StateFolder.of(dependencies.context(), poolDir).all());
    for (ReplicationRow row : rows) {
      DiskRow disk = dependencies.context().read(tx -> tx.disk(row.disk())).orElse(null);
      if (disk != null && !HiddenPools.hides(dependencies.context(), row.destination())) {
        views.add(view(new ResolvedDisk(poolDir, disk), row, followed, states));
      }
    }
  }

  private CopyView view(
      ResolvedDisk found,
      ReplicationRow row,
      BiPredicate<ResolvedDisk, String> followed,
      Map<UUID, SavedVmState> states) {
    String disk = found.address();
    SourceHistory history = SourceHistory.of(services, DiskAddress.parseDisk(disk));
    SnapshotView base = history.find(row.base());
    List<SnapshotView> missing = new ArrayList<>(history.currentBranch());
    missing.removeAll(new HashSet<>(history.upTo(base)));
    // After a revert the receiver may have every snapshot while the replica is on another one.
    boolean current =
        base != null
            && base.equals(history.current())
            && !history.isAhead()
            && !row.position().pending();
    ReplicationRow.Direct direct = base == null ? row.position().direct() : null;
    if (direct != null) {
      current = replication.isCurrent(found, direct.taken());
      missing.clear();
    }
    String lack = base == null ? null : lack(base, states.get(base.id()));
    boolean following = followed.test(found, row.destination());
    boolean suspended = row.followed() && !following && follows.isSuspended(found.disk());
    boolean notHere = row.followed() && !following && !suspended;
    boolean lapsed = notHere && !isKeptUpElsewhere(found, row, current);
    String problem = row.problem().isEmpty() ? lack : row.problem();
    return new CopyView(
        disk,
        row.destination(),
        base != null ? base.name() : direct == null ? null : direct.name(),
        row.position().time(),
        current && lack == null ? 0 : Math.max(1, missing.size()),
        lapsed ? ReplicationLapse.PROBLEM : suspended ? null : problem,
        following,
        replication.omitted(found, history, ReplicationState.received(row, history)),
        notHere && !lapsed,
        base != null ? base.created() : direct == null ? null : direct.taken(),
        lapsed || suspended ? null : row.problemCode());
  }

  /// A replica without the VM's UEFI variables or TPM state is outdated, whatever its age.
  private static @Nullable String lack(SnapshotView base, @Nullable SavedVmState state) {
    // A received definition is judged when it is restored.
    if (state == null || state.isReceived()) {
      return null;
    }
    try {
      return FirmwareCoverage.lacking(state)
          .map(kinds ->
              "@%s lacks the VM's %s; a new VM snapshot replaces it".formatted(base.name(), kinds))
          .orElse(null);
    } catch (IOException e) {
      return "the VM definition of @%s cannot be read: %s".formatted(base.name(), e.getMessage());
    }
  }

  /// True if this home was not the last to follow the disk, and the replica is recent or current.
  private boolean isKeptUpElsewhere(ResolvedDisk disk, ReplicationRow row, boolean current) {
    Instant last = row.position().time();
    return !FollowerRow.isThisHome(dependencies.context(), disk.disk(), row.destination())
        && last != null
        && (last.plus(RECENT).toEpochMilli() > dependencies.context().now()
            || (current
                && !services.disks().show(DiskAddress.parseDisk(disk.address())).changedSince()));
  }

  @Override
  public void failed(DiskAddress disk, String to, String why, @Nullable ProblemCode code) {
    Problems.guard(() -> {
      ResolvedDisk found = dependencies.resolver().disk(disk);
      replication.failed(
          found,
          to,
          why,
          code,
          replication.isFollowed(found, to) || follows.followed().test(found, to));
      return true;
    });
  }

  @Override
  public void forget(DiskAddress disk, String to) {
    Problems.guard(() -> {
      ResolvedDisk found = dependencies.resolver().disk(disk);
      replication.forget(found, to);
      dependencies.replicaHolds().update(DiskAddress.parseDisk(found.address()));
      return true;
    });
  }

  @Override
  public List<Loss> losses() {
    return Problems.guard(() -> EngineCall.withCachedRows(replication::losses));
  }

  @Override
  public void accept(Loss loss) {
    Problems.guard(() -> {
      replication.acceptLoss(
          dependencies.resolver().disk(DiskAddress.parseDisk(loss.disk())), loss.to());
      return true;
    });
  }

  private CopyOutcome sendOne(
      Sender sender, DiskAddress disk, String as, String to, Snapshotting policy) {
    return new ReplicationRun(dependencies, services, schedules, List.of(), policy)
        .sendOne(sender, disk, as, to);
  }
}
