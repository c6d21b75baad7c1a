// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.ProtectionPart;
import io.varve.api.scrub.SetScrubSchedule;
import io.varve.api.system.Redundancy;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.Schedule;
import io.varve.engine.view.Mirrors;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.pool.CopyPlacement;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.relocate.RelocateHandlers;
import io.varve.ops.scrub.ScrubHandlers;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The plan of a VM whose states are snapshots, of its own disks or of their mirrors.
record SnapshotSteps(OperationContext context) implements PlacementSteps {
  private static final String SCRUB_INTERVAL = "30d";

  @Override
  public String choosePool(@Nullable String requested) {
    return RelocateHandlers.poolOrOnly(requested, context);
  }

  @Override
  public void createPool(String pool) {
    // Only users create a pool that gets data.
  }

  @Override
  public boolean canStayIn(String pool) {
    return !RecordsPool.isHidden(pool, context);
  }

  @Override
  public void requireDestinations(List<String> destinations, @Nullable String vm) {
    // Snapshots need none, and can be sent to any.
  }

  @Override
  public void requireDestinations(PolicyChange change, boolean inUpkeep) {
    // As above.
  }

  @Override
  public String describeDisks(Mirrors.Plan preview) {
    return (MirrorSteps.isDiskless(preview)
            ? "none, so only its definition and firmware state are saved; mirror "
            : "leave in place; mirror ")
        + preview.disks().stream()
            .map(disk -> disk.device() + " as " + disk.mirror())
            .collect(Collectors.joining(", "))
        + size(preview);
  }

  private static String size(Mirrors.Plan preview) {
    Mirrors.Space space = preview.space();
    if (space == null) {
      return "";
    }
    List<String> parts = new ArrayList<>();
    if (space.bytes() > 0 || space.unknown().isEmpty()) {
      parts.add("about %s, including base images".formatted(ByteSize.human(space.bytes())));
    }
    for (Mirrors.Disk disk : preview.disks()) {
      if (space.unknown().contains(disk.device())) {
        parts.add(
            disk.size() == 0
                ? "an unknown amount for " + disk.device()
                : "up to %s for %s".formatted(ByteSize.human(disk.size()), disk.device()));
      }
    }
    return "; needs " + String.join(", and ", parts);
  }

  @Override
  public String describePlain() {
    return "the mirrors of encrypted disks are not encrypted, nor are the scratch files of a read";
  }

  @Override
  public String describeSchedule(String when, boolean quiesce) {
    return (quiesce ? "a quiesced snapshot " : "a snapshot ") + when;
  }

  @Override
  public LayerBudget budget(Supplier<LayerBudget> ofChains) {
    return ofChains.get();
  }

  @Override
  public Schedule withEffectiveRetention(Schedule schedule) {
    return schedule;
  }

  /// Covers the destinations on this host too. A backup host has its own scrub.
  @Override
  public void addScrubs(ProtectionPlan plan, List<String> pools, List<String> destinations) {
    for (PoolView view : context.internals().poolsWithoutSpace()) {
      String pool = view.name();
      if (view.kind() != PoolKind.VIRTUAL
          || view.problem() != null
          || !(pools.contains(pool) || destinations.contains(pool))) {
        continue;
      }
      if (context.internals().integrity().status(pool).schedule() == null) {
        String text = "verify the checksums of pool %s every %s".formatted(pool, SCRUB_INTERVAL);
        plan.attempt(
            ProtectionPart.SCRUB,
            text,
            () -> {
              ScrubHandlers.schedule(
                  new SetScrubSchedule(pool, SCRUB_INTERVAL, null, false), context);
              return text;
            });
      }
    }
  }

  @Override
  public void addDueState(
      ProtectionPlan plan, PolicyChange change, String pool, VmForecast forecast)
      throws IOException {
    plan.attempt(
        ProtectionPart.SNAPSHOT,
        "take a snapshot if one is due",
        () -> DueSnapshot.take(context, plan.vm(), pool));
    forecast.snapshot(plan, change.now.records().schedule() == null);
  }

  @Override
  public void addCleanUp(ProtectionPlan plan, PolicyChange change) {
    // Records become mirrors, and have no data to free.
  }

  @Override
  public Redundancy redundancy(
      Collection<String> disks, Map<String, String> sources, List<String> destinations) {
    return new CopyPlacement(context).of(disks, sources, false, _ -> destinations);
  }
}
