// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.api.Problem;
import io.varve.engine.Copies;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.UpkeepEvent.Kind;
import io.varve.engine.model.VmView;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.Replicas;
import io.varve.engine.view.Internals;
import io.varve.engine.view.ReplicationLapse;
import io.varve.engine.view.VmDirectory;
import io.varve.image.words.ShellWord;
import io.varve.ops.Addresses;
import io.varve.ops.ByteSize;
import io.varve.ops.CopyKind;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.UncoveredDisks;
import io.varve.ops.peer.Destinations;
import io.varve.ops.repository.RepositoryTarget;
import io.varve.ops.sharing.ReplicationClaims;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/// The replication step of upkeep: updates the replicas of everything that is followed.
///
/// One thread plans the transfers, and several may send them. Each of those keeps its connection
/// for its next transfer, until it calls [#disconnect].
public final class FollowedReplication {
  private final OperationContext context;
  private final @Nullable String pool;
  private final BiConsumer<String, UpkeepEvent> events;
  private final Map<Thread, Worker> workers = new HashMap<>();

  /// Workers may share a claim, so claims are released only when no worker is left.
  private final Deque<ReplicationClaims> claims = new ArrayDeque<>();

  private volatile boolean changedRetention;

  /// @param pool only what is followed in this pool; null for all
  /// @param events receives each event with its destination
  public FollowedReplication(
      OperationContext context, @Nullable String pool, BiConsumer<String, UpkeepEvent> events) {
    this.context = context;
    this.pool = pool;
    this.events = events;
  }

  /// The update of one VM or disk at one destination.
  public static final class Transfer {
    private final Route route;
    private final Replicas.Group group;

    private Transfer(Route route, Replicas.Group group) {
      this.route = route;
      this.group = group;
    }

    public Destination to() {
      return route.to;
    }

    public Replicas.Group group() {
      return group;
    }
  }

  /// What the transfers of one round to one destination share.
  ///
  /// @param follows those that include each disk
  private record Route(
      ReplicationRound round, Destination to, Map<String, List<Copies.Followed>> follows) {}

  /// Lists the transfers, and reports what cannot be replicated. It contacts no destination.
  public List<Transfer> plan() {
    try {
      context.internals().replicas().bindFollowed();
    } catch (VarveException e) {
      context.warn("replication would not follow a rename: " + e.reason());
    }
    Copies copies = context.varve().copies();
    try (ReplicationClaims others = new ReplicationClaims(context)) {
      reportUnfollowed(copies, others);
    }
    Map<Set<String>, List<Copies.Followed>> byRights = new LinkedHashMap<>();
    // Unlimited ones first, because they can send a VM as a whole.
    byRights.put(Set.of(), new ArrayList<>());
    for (Copies.Followed each : copies.followed()) {
      if (pool != null && !isIn(each, pool)) {
        continue;
      }
      if (each.problem() != null) {
        events.accept(
            each.to(),
            failure(EventSubject.parse(each.what()), each.to(), null, each.problem(), cure(each)));
      }
      if (!each.disks().isEmpty()) {
        byRights.computeIfAbsent(each.pools(), _ -> new ArrayList<>()).add(each);
      }
    }
    Map<String, Map<String, List<Copies.Followed>>> planned = new HashMap<>();
    List<Transfer> transfers = new ArrayList<>();
    byRights.forEach((pools, due) ->
        transfers.addAll(plan(Internals.of(context.varve(pools)).replicas(), due, planned)));
    return transfers;
  }

  /// @param copies limited to the pools of the caller who stored `due`
  /// @param planned [Route#follows] by destination; it is extended
  private List<Transfer> plan(
      Replicas copies,
      List<Copies.Followed> due,
      Map<String, Map<String, List<Copies.Followed>>> planned) {
    // Disks of a VM that are followed singly move together.
    Map<String, List<String>> byDestination = new LinkedHashMap<>();
    for (Copies.Followed each : due) {
      for (String disk : each.disks()) {
        List<Copies.Followed> follows =
            planned
                .computeIfAbsent(each.to(), _ -> new HashMap<>())
                .computeIfAbsent(disk, _ -> new ArrayList<>());
        if (follows.isEmpty()) {
          byDestination.computeIfAbsent(each.to(), _ -> new ArrayList<>()).add(disk);
        }
        follows.add(each);
      }
    }
    List<String> all = byDestination.values().stream().flatMap(List::stream).toList();
    if (all.isEmpty()) {
      return List.of();
    }
    ReplicationRound round =
        new ReplicationRound(context, copies, all, Copies.Snapshotting.UNLESS_SCHEDULED, true);
    round.includeSettings(true);
    round.useHooks(text ->
        events.accept(
            String.join(", ", byDestination.keySet()),
            UpkeepEvent.failed(EventSubject.of("hooks"), FailureCause.of(Step.HOOK), text, "")));
    List<Transfer> transfers = new ArrayList<>();
    byDestination.forEach((to, disks) -> {
      Route route =
          new Route(round, Destinations.parse(to), Objects.requireNonNull(planned.get(to)));
      round
          .groups(disks, route.to, new Reporter(route.to, events))
          .forEach(group -> transfers.add(new Transfer(route, group)));
    });
    return transfers;
  }

  private void reportUnfollowed(Copies copies, ReplicationClaims others) {
    // The other steps of upkeep report a pool that cannot be read.
    for (CopyView copy : copies.list((_, _) -> {})) {
      if (pool != null && !pool.equals(Addresses.pool(copy.disk()))) {
        continue;
      }
      String missing = copy.followedElsewhere() ? others.missingHost(copy).orElse(null) : null;
      if (missing != null) {
        String reason = "only host '%s' can do that, and it is down".formatted(missing);
        String cure = "Start that host, or replicate to a destination that all hosts reach.";
        events.accept(
            copy.to(), failure(EventSubject.of(copy.disk()), copy.to(), null, reason, cure));
      } else if (ReplicationLapse.affects(copy)) {
        events.accept(copy.to(), lapse(copy));
      } else if (copy.followedElsewhere()) {
        events.accept(
            copy.to(),
            note(
                EventSubject.of(copy.disk()),
                TransferResults.followedElsewhere(copy.disk(), copy.to())));
      }
    }
  }

  /// True if a transfer has set the schedule of a replica.
  public boolean hasChangedRetention() {
    return changedRetention;
  }

  public void send(Transfer transfer) throws IOException {
    Worker worker = worker(transfer.route);
    if (!worker.route.equals(transfer.route)) {
      disconnect();
      worker = worker(transfer.route);
    }
    worker.send(transfer.group);
  }

  private synchronized Worker worker(Route route) {
    return workers.computeIfAbsent(Thread.currentThread(), _ -> new Worker(route));
  }

  /// Closes the calling thread's connection, if it has one.
  public void disconnect() throws IOException {
    Worker worker;
    synchronized (this) {
      worker = workers.remove(Thread.currentThread());
    }
    if (worker != null) {
      try (ReplicationRound.Session _ = worker.session) {
        release(worker.own);
      }
    }
  }

  private synchronized void release(ReplicationClaims own) {
    claims.add(own);
    while (workers.isEmpty() && !claims.isEmpty()) {
      claims.remove().close();
    }
  }

  /// The claims and the connection of one thread.
  private final class Worker {
    private final Route route;
    private final ReplicationClaims own = new ReplicationClaims(context);
    private final Map<String, Boolean> claimed = new HashMap<>();
    private ReplicationRound.@Nullable Session session;
    private @Nullable ReplicaRetention retention;

    Worker(Route route) {
      this.route = route;
    }

    void send(Replicas.Group group) throws IOException {
      Set<String> disks = new LinkedHashSet<>();
      for (String disk : group.disks()) {
        for (Copies.Followed each : route.follows.getOrDefault(disk, List.of())) {
          if (!context.internals().replicas().isFollowed(each)) {
            events.accept(
                each.to(),
                note(
                    EventSubject.of(disk),
                    "not sent to %s: its destinations have changed since upkeep started"
                        .formatted(each.to())));
          } else if (claimed.computeIfAbsent(each.what(), _ -> claim(each, group.vm()))) {
            disks.add(disk);
          }
        }
      }
      if (!disks.isEmpty()) {
        if (session == null) {
          session = route.round.connect(route.to, RepositoryTarget.Options.SCHEDULED);
        }
        send(session, List.copyOf(disks), group.vm());
      }
    }

    private void send(ReplicationRound.Session open, List<String> disks, @Nullable VmView vm) {
      Reporter reporter = new Reporter(route.to, events);
      if (vm == null || !route.to.isLocalPool()) {
        open.send(disks, reporter);
        return;
      }
      if (retention == null) {
        retention =
            new ReplicaRetention(context.varve(), context.internals().vmSchedules().stored());
      }
      ReplicaSchedules schedules = new ReplicaSchedules(context, vm.name(), route.to);
      if (schedules.around(() -> open.send(disks, reporter), disks, retention)) {
        changedRetention = true;
      }
      if (!reporter.updated.isEmpty()) {
        schedules
            .notice(disks, retention)
            .ifPresent(
                text -> events.accept(route.to.toString(), note(EventSubject.vm(vm.name()), text)));
      }
    }

    private boolean claim(Copies.Followed followed, @Nullable VmView vm) {
      String to = followed.to();
      Problem obstacle = own.obstacle(followed).orElse(null);
      if (obstacle != null) {
        String cure = Objects.requireNonNullElse(obstacle.cure(), "");
        for (String disk : followed.disks()) {
          events.accept(
              to,
              UpkeepEvent.failed(
                      EventSubject.of(disk),
                      FailureCause.of(Step.REPLICATION, obstacle.code()).at(to),
                      "this host " + obstacle.detail(),
                      cure)
                  .withPools(pools(EventSubject.of(disk))));
        }
        return false;
      }
      if (!own.claim(followed)) {
        events.accept(
            to, note(EventSubject.parse(followed.what()), "another host sends it to " + to));
        return false;
      }
      reportUncoveredDisks(followed, vm);
      return true;
    }
  }

  /// @param known the VM of one of its disks, which two VMs may share
  private void reportUncoveredDisks(Copies.Followed followed, @Nullable VmView known) {
    String vm = ScheduleSubject.nameOf(ScheduleSubject.Kind.VM, followed.what()).orElse(null);
    if (vm != null && followed.problem() == null) {
      VmView view =
          known != null && known.name().equals(vm)
              ? known
              : context.internals().rollbacks().inspect(vm);
      for (String device : UncoveredDisks.notExcluded(view)) {
        events.accept(
            followed.to(),
            UpkeepEvent.failed(
                EventSubject.vm(vm),
                FailureCause.of(Step.UNCOVERED_DISK).at(device),
                UncoveredDisks.problem(device),
                UncoveredDisks.cure("varve vm protect " + vm, view, List.of(device))));
      }
    }
  }

  private UpkeepEvent lapse(CopyView copy) {
    VmDirectory directory = context.internals().vmDirectory();
    for (VmDirectory.Listing vm : directory.list()) {
      if (directory.detachedDisks(vm.name()).containsValue(copy.disk())) {
        // The finding about the detached disk has the fixes.
        return failure(
            EventSubject.of(copy.disk()),
            copy.to(),
            null,
            "it has left VM '%s'".formatted(vm.name()),
            "");
      }
    }
    String cure =
        "Resume it with 'varve replica send %s %s --follow', or end it with 'varve replica forget %1$s %2$s'."
            .formatted(copy.disk(), ShellWord.of(copy.to()));
    return failure(EventSubject.of(copy.disk()), copy.to(), null, ReplicationLapse.PROBLEM, cure);
  }

  private static String cure(Copies.Followed followed) {
    String what = ShellWord.of(followed.what());
    String to = ShellWord.of(followed.to());
    String forget = "stop sending it: varve replica forget %s %s".formatted(what, to);
    return followed.pools().isEmpty()
        ? "If it no longer exists, " + forget
        : "If all of its disks may go there, run as an administrator: varve replica send %s %s --follow"
                .formatted(what, to)
            + ". Otherwise "
            + forget;
  }

  /// A VM with one disk in the pool is replicated as a whole.
  private static boolean isIn(Copies.Followed followed, String pool) {
    return ScheduleSubject.parse(followed.what())
            .filter(subject ->
                switch (subject.kind()) {
                  case POOL -> subject.name().equals(pool);
                  case DISK -> subject.name().startsWith(pool + "/");
                  case VM -> followed.disks().isEmpty();
                })
            .isPresent()
        || followed.disks().stream().anyMatch(disk -> disk.startsWith(pool + "/"));
  }

  private static UpkeepEvent failure(
      EventSubject subject, String to, @Nullable ProblemCode code, String reason, String cure) {
    return UpkeepEvent.failed(
            subject,
            FailureCause.of(Step.REPLICATION, code).at(to),
            "not %s to %s: %s".formatted(CopyKind.at(to).participle(), to, reason),
            cure)
        .withPools(pools(subject));
  }

  /// The pool of a disk's address. Other subjects are sources that no longer exist.
  private static List<String> pools(EventSubject subject) {
    return subject.kind() == EventSubject.Kind.DISK
        ? List.of(Addresses.pool(subject.name()))
        : List.of();
  }

  private static UpkeepEvent note(EventSubject subject, String text) {
    return new UpkeepEvent(Kind.NOTE, subject, List.of(), text, "", 0, List.of());
  }

  /// @param updated receives the disks whose replicas have got a snapshot
  private record Reporter(
      Destination place, BiConsumer<String, UpkeepEvent> events, List<String> updated)
      implements Copies.Listener {
    Reporter(Destination place, BiConsumer<String, UpkeepEvent> events) {
      this(place, events, new ArrayList<>());
    }

    @Override
    public void sent(CopyOutcome outcome) {
      if (!outcome.sent().isEmpty()) {
        updated.add(outcome.disk());
      }
      String problem = outcome.problem();
      // Otherwise the disk waits for its next scheduled snapshot, or its replica did not follow.
      if (!outcome.sent().isEmpty() || (outcome.upToDate() && problem == null)) {
        Kind kind = outcome.sent().isEmpty() ? Kind.UNCHANGED : Kind.COPIED;
        String text = TransferResults.describe(TransferResults.of(outcome, place), ByteSize::human);
        events.accept(
            place.toString(),
            new UpkeepEvent(
                kind,
                EventSubject.of(outcome.disk()),
                outcome.sent(),
                text,
                "",
                0,
                outcome.jobs(),
                List.of(),
                pools(EventSubject.of(outcome.disk()))));
      }
      for (String warning : outcome.warnings()) {
        events.accept(
            place.toString(),
            warning.equals(problem)
                ? failure(EventSubject.of(outcome.disk()), place.toString(), null, warning, "")
                : note(EventSubject.of(outcome.disk()), warning));
      }
    }

    @Override
    public void failed(String disk, VarveException why) {
      events.accept(
          place.toString(),
          failure(EventSubject.of(disk), place.toString(), why.code(), why.reason(), why.cure()));
    }
  }
}
