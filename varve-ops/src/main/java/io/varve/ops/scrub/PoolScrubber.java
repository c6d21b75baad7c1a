// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.scrub;

import io.varve.api.scrub.DamagedFile;
import io.varve.api.scrub.PoolScrub;
import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.integrity.RepairResult;
import io.varve.engine.integrity.ScrubResult;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.replica.Destination;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.hook.Failure;
import io.varve.ops.peer.Destinations;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Scrubs one pool, and repairs it from its replicas on request.
final class PoolScrubber {
  private final OperationContext context;
  private final ScrubSpec spec;
  private final Integrity integrity;

  PoolScrubber(OperationContext context, ScrubSpec spec) {
    this.context = context;
    this.spec = spec;
    this.integrity = context.internals().integrity();
  }

  /// @param failures without the files that were only busy
  record Outcome(
      PoolScrub result, List<Damage> repaired, List<String> busy, List<Failure> failures) {}

  /// @param from null for all replicas of the pool's disks
  /// @param trustSource `from` decides about replicas that match their own checksums
  Outcome run(boolean repair, @Nullable Destination from, boolean trustSource) {
    ScrubResult found = integrity.scrub(spec);
    RepairResult after = new RepairResult(List.of(), found.damage(), List.of());
    // A schedule tries again only when it has read something, not on every upkeep.
    if (repair && !found.damage().isEmpty() && (spec.olderThan() == null || found.verified() > 0)) {
      try (ReplicaBlocks source = new ReplicaBlocks(context, places(from))) {
        after = integrity.repair(spec, source);
      }
    }
    if (trustSource && from != null) {
      after = new SourceResync(context, spec, from).run(after);
    }
    List<String> postponed = found.postponed();
    int added = found.added();
    if (!after.repaired().isEmpty() && !spec.damagedOnly()) {
      // The damage may have kept newer layers from getting checksums.
      ScrubResult rest = integrity.update(spec);
      postponed = rest.postponed();
      added += rest.added();
    }
    List<String> failed =
        Stream.concat(found.failed().stream(), after.obstacles().stream()).toList();
    List<Failure> failures = new ArrayList<>();
    after.remaining().forEach(damage -> failures.add(failure(spec.pool(), damage)));
    failed.forEach(text -> failures.add(failure(spec.pool(), text)));
    return new Outcome(
        new PoolScrub(
            spec.pool(),
            found.verified(),
            added,
            found.readBytes(),
            Stream.concat(failed.stream(), postponed.stream()).toList(),
            files(spec.pool(), after.repaired()),
            files(spec.pool(), after.remaining())),
        after.repaired(),
        postponed,
        failures);
  }

  static Failure failure(String pool, Damage damage) {
    String file = damage.file().toString();
    return new Failure(
        EventSubject.of(pool),
        damage.describe(file),
        damage.fix(pool),
        null,
        Failure.readersOf(damage).stream().map(ScheduleSubject::argument).toList(),
        FailureCause.of(FailureCause.Step.DAMAGE).at(file));
  }

  /// For a file that could not be read or repaired.
  static Failure failure(String pool, String text) {
    return new Failure(EventSubject.of(pool), FailureCause.of(FailureCause.Step.SCRUB), text, "");
  }

  /// A named pool may have replicas of this one, or its originals.
  private List<ReplicaBlocks.Place> places(@Nullable Destination from) {
    return from == null
        ? related()
        : from.isRepository()
            ? List.of(new ReplicaBlocks.Place(from, false))
            : List.of(new ReplicaBlocks.Place(from, false), new ReplicaBlocks.Place(from, true));
  }

  /// The local sources of the pool's replicas, and then the replicas of its disks, local ones
  /// first.
  private List<ReplicaBlocks.Place> related() {
    List<CopyView> copies = context.varve().copies().list((_, why) -> context.warn(why.reason()));
    Destination pool = Destinations.parse(spec.pool());
    Stream<ReplicaBlocks.Place> sources =
        copies.stream()
            .filter(copy -> Destinations.parse(copy.to()).withoutDisk().equals(pool))
            .map(copy ->
                new ReplicaBlocks.Place(Destinations.parse(Addresses.pool(copy.disk())), true));
    Stream<ReplicaBlocks.Place> replicas =
        copies.stream()
            .filter(copy -> Addresses.pool(copy.disk()).equals(spec.pool()))
            .map(copy -> Destinations.parse(copy.to()).withoutDisk())
            .sorted(Comparator.comparing(to -> !to.isLocalPool()))
            .map(to -> new ReplicaBlocks.Place(to, false));
    return Stream.concat(sources, replicas).distinct().toList();
  }

  static List<DamagedFile> files(String pool, List<Damage> damage) {
    return damage.stream()
        .map(each ->
            new DamagedFile(
                each.file().toString(),
                each.problem(),
                each.affected().stream().map(PoolScrubber::affected).toList(),
                each.modified(),
                each.fix(pool)))
        .toList();
  }

  private static DamagedFile.Affected affected(Damage.Affected affected) {
    return new DamagedFile.Affected(
        affected.subject(),
        affected.ranges().stream()
            .map(range -> new DamagedFile.Range(range.offset(), range.length()))
            .toList());
  }
}
