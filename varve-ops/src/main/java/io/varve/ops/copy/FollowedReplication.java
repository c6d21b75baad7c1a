// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.api.Problem;
import io.varve.engine.Copies;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.UpkeepEvent.Kind;
import io.varve.engine.view.ReplicationLapse;
import io.varve.engine.vm.VmRollbacks;
import io.varve.image.words.ShellWord;
import io.varve.ops.Addresses;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.UncoveredDisks;
import io.varve.ops.peer.Destination;
import io.varve.ops.repository.RepositoryTarget;
import io.varve.ops.sharing.ReplicationClaims;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/// The replication step of upkeep: updates the replicas of everything that is followed.
public final class FollowedReplication {
  private FollowedReplication() {}

  /// @param pool only what is followed in this pool; null for all
  /// @param events receives each event with its destination
  public static void run(
      OperationContext context, @Nullable String pool, BiConsumer<String, UpkeepEvent> events)
      throws IOException {
    try (ReplicationClaims claims = new ReplicationClaims(context)) {
      run(context, pool, claims, events);
    }
  }

  private static List<Copies.Followed> claim(
      List<Copies.Followed> all, ReplicationClaims claims, BiConsumer<String, UpkeepEvent> events) {
    List<Copies.Followed> due = new ArrayList<>();
    for (Copies.Followed each : all) {
      Problem obstacle = claims.obstacle(each).orElse(null);
      if (obstacle != null) {
        String cure = Objects.requireNonNullElse(obstacle.cure(), "");
        for (String disk : each.disks()) {
          events.accept(each.to(), failure(disk, "this host " + obstacle.detail(), cure));
        }
      } else if (claims.claim(each)) {
        due.add(each);
      } else {
        events.accept(each.to(), note(each.what(), "another host replicates it to " + each.to()));
      }
    }
    return due;
  }

  private static void run(
      OperationContext context,
      @Nullable String pool,
      ReplicationClaims claims,
      BiConsumer<String, UpkeepEvent> events)
      throws IOException {
    Copies copies = context.varve().copies();
    List<Copies.Followed> due =
        claim(
            copies.followed().stream().filter(each -> pool == null || isIn(each, pool)).toList(),
            claims,
            events);
    // The other steps of upkeep report a pool that cannot be read.
    for (CopyView copy : copies.list((_, _) -> {})) {
      if (pool != null && !pool.equals(Addresses.pool(copy.disk()))) {
        continue;
      }
      String missing = copy.followedElsewhere() ? claims.missingHost(copy).orElse(null) : null;
      if (missing != null) {
        String reason = "only host '%s' can do that, and it is down".formatted(missing);
        String cure = "Start that host, or replicate to a destination that all hosts reach.";
        events.accept(copy.to(), failure(copy.disk(), copy.to(), reason, cure));
      } else if (ReplicationLapse.affects(copy)) {
        events.accept(copy.to(), lapse(copy));
      } else if (copy.followedElsewhere()) {
        events.accept(
            copy.to(),
            note(copy.disk(), TransferResults.followedElsewhere(copy.disk(), copy.to())));
      }
    }
    Map<Set<String>, List<Copies.Followed>> byRights = new LinkedHashMap<>();
    // Unlimited ones first, because they can send a VM as a whole.
    byRights.put(Set.of(), new ArrayList<>());
    for (Copies.Followed each : due) {
      if (each.problem() != null) {
        events.accept(each.to(), failure(each.what(), each.to(), each.problem(), cure(each)));
      }
      if (!each.disks().isEmpty()) {
        reportUncoveredDisks(context, each, events);
        byRights.computeIfAbsent(each.pools(), _ -> new ArrayList<>()).add(each);
      }
    }

    Set<Pair> sent = new HashSet<>();
    for (Map.Entry<Set<String>, List<Copies.Followed>> each : byRights.entrySet()) {
      send(context, context.varve(each.getKey()).copies(), each.getValue(), sent, events);
    }
  }

  private static void reportUncoveredDisks(
      OperationContext context, Copies.Followed followed, BiConsumer<String, UpkeepEvent> events) {
    String vm = ScheduleSubject.nameOf(ScheduleSubject.Kind.VM, followed.what()).orElse(null);
    if (vm != null && followed.problem() == null) {
      for (String device :
          UncoveredDisks.of(context, VmRollbacks.of(context.varve()).inspect(vm))) {
        events.accept(
            followed.to(),
            new UpkeepEvent(
                Kind.FAILED,
                "VM " + vm,
                List.of(),
                UncoveredDisks.problem(device),
                UncoveredDisks.cure(vm, device),
                0,
                List.of()));
      }
    }
  }

  private static UpkeepEvent lapse(CopyView copy) {
    String cure =
        "Resume it with 'varve replica send %s %s --follow', or end it with 'varve replica forget %1$s %2$s'."
            .formatted(copy.disk(), ShellWord.of(copy.to()));
    return failure(copy.disk(), copy.to(), ReplicationLapse.PROBLEM, cure);
  }

  private record Pair(String disk, String destination) {}

  /// @param copies limited to the pools of the caller who stored `due`
  /// @param sent what this upkeep has sent already, and is extended
  private static void send(
      OperationContext context,
      Copies copies,
      List<Copies.Followed> due,
      Set<Pair> sent,
      BiConsumer<String, UpkeepEvent> events)
      throws IOException {
    // One batch for each destination, so that disks of a VM which are followed singly move
    // together.
    Map<String, List<String>> byDestination = new LinkedHashMap<>();
    for (Copies.Followed each : due) {
      for (String disk : each.disks()) {
        if (sent.add(new Pair(disk, each.to()))) {
          byDestination.computeIfAbsent(each.to(), _ -> new ArrayList<>()).add(disk);
        }
      }
      recordDiskId(copies, each, events);
    }

    List<String> all = byDestination.values().stream().flatMap(List::stream).toList();
    ReplicationRound run =
        new ReplicationRound(context, copies, all, Copies.Snapshotting.UNLESS_SCHEDULED, true);
    for (Map.Entry<String, List<String>> each : byDestination.entrySet()) {
      Destination place = Destination.parse(each.getKey());
      run.useHooks(text ->
          events.accept(
              each.getKey(),
              new UpkeepEvent(Kind.FAILED, "hooks", List.of(), text, "", 0, List.of())));
      run.send(
          each.getValue(), place, RepositoryTarget.Options.SCHEDULED, new Reporter(place, events));
    }
  }

  private static String cure(Copies.Followed followed) {
    String what = ShellWord.of(followed.what());
    String to = ShellWord.of(followed.to());
    String forget = "stop replicating it: varve replica forget %s %s".formatted(what, to);
    return followed.pools().isEmpty()
        ? "If it no longer exists, " + forget
        : "If all of its disks may go there, run as an administrator: varve replica send %s %s --follow"
                .formatted(what, to)
            + ". Otherwise "
            + forget;
  }

  /// Following a disk again records its id, which older versions and recreated disks lack.
  private static void recordDiskId(
      Copies copies, Copies.Followed followed, BiConsumer<String, UpkeepEvent> events) {
    try {
      if (ScheduleSubject.nameOf(ScheduleSubject.Kind.DISK, followed.what()).isPresent()) {
        copies.follow(followed.what(), followed.to(), true);
      }
    } catch (VarveException e) {
      events.accept(
          followed.to(), note(followed.what(), "a rename would not be followed: " + e.reason()));
    }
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

  private static UpkeepEvent failure(String subject, String to, String reason, String cure) {
    return failure(subject, "not replicated to %s: %s".formatted(to, reason), cure);
  }

  private static UpkeepEvent failure(String subject, String text, String cure) {
    return new UpkeepEvent(
        Kind.FAILED, subject, List.of(), text, cure, 0, List.of(), List.of(), pools(subject));
  }

  /// The pool of a disk's address. Other subjects are sources that no longer exist.
  private static List<String> pools(String subject) {
    return subject.contains(":") ? List.of() : List.of(Addresses.pool(subject));
  }

  private static UpkeepEvent note(String subject, String text) {
    return new UpkeepEvent(Kind.NOTE, subject, List.of(), text, "", 0, List.of());
  }

  private record Reporter(Destination place, BiConsumer<String, UpkeepEvent> events)
      implements Copies.Listener {
    @Override
    public void sent(CopyOutcome outcome) {
      String problem = outcome.problem();
      // Otherwise the disk waits for its next scheduled snapshot, or its replica did not follow.
      if (!outcome.sent().isEmpty() || (outcome.upToDate() && problem == null)) {
        Kind kind = outcome.sent().isEmpty() ? Kind.UNCHANGED : Kind.COPIED;
        String text = TransferResults.describe(TransferResults.of(outcome, place), ByteSize::human);
        events.accept(
            place.toString(),
            new UpkeepEvent(
                kind,
                outcome.disk(),
                outcome.sent(),
                text,
                "",
                0,
                outcome.jobs(),
                List.of(),
                pools(outcome.disk())));
      }
      for (String warning : outcome.warnings()) {
        events.accept(
            place.toString(),
            warning.equals(problem)
                ? failure(outcome.disk(), place.toString(), warning, "")
                : note(outcome.disk(), warning));
      }
    }

    @Override
    public void failed(String disk, VarveException why) {
      events.accept(place.toString(), failure(disk, place.toString(), why.reason(), why.cure()));
    }
  }
}
