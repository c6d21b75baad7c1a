// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.system.Redundancy;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Schedule;
import io.varve.engine.view.DiskPlacement;
import io.varve.engine.view.Mirrors;
import io.varve.image.words.ShellWord;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.Destinations;
import io.varve.ops.policy.ProtectionRecords;
import io.varve.ops.policy.Setting;
import io.varve.ops.pool.CopyPlacement;
import io.varve.ops.pool.RecordsPool;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The plan of a VM whose states are direct backups.
record DirectSteps(OperationContext context) implements PlacementSteps {
  @Override
  public String choosePool(@Nullable String requested) {
    return RecordsPool.choose(requested, context);
  }

  @Override
  public void createPool(String pool) {
    RecordsPool.createIfMissing(pool, context);
  }

  @Override
  public boolean canStayIn(String pool) {
    return true;
  }

  @Override
  public void requireDestinations(PolicyChange change, boolean inUpkeep) {
    List<String> destinations = change.after.values(Setting.TO);
    Mirrors.Settings before = change.now.records().mirrors();
    // A restored host has no destinations until it takes them over, which the status reports.
    // A VM with mirrors keeps them until it has a repository.
    boolean mayLackOne =
        change.isRestore || (inUpkeep && DiskPlacement.of(before) != DiskPlacement.MIRRORED);
    if (!destinations.isEmpty() || !mayLackOne) {
      requireDestinations(destinations, before == null ? null : change.now.vm());
    }
  }

  /// A replica needs snapshots in a pool.
  @Override
  public void requireDestinations(List<String> destinations, @Nullable String vm) {
    String mirrors =
        vm == null
            ? "mirrors, which --no-direct selects"
            : "mirrors: varve vm protect %s --no-direct".formatted(ShellWord.of(vm));
    if (destinations.isEmpty()) {
      throw ApiException.usage(
          "`direct` needs a repository, because it keeps no snapshot on this host",
          "add: `to` repo::NAME; create one with: varve repo add NAME DIR. Snapshots need "
              + mirrors);
    }
    for (String to : destinations) {
      if (!Destinations.parse(to).isRepository()) {
        throw ApiException.usage(
            "`direct` backs up only to repositories, and '%s' is a pool".formatted(to),
            "name only repositories in `to`, as repo::NAME; replicas in a pool need " + mirrors);
      }
    }
  }

  @Override
  public String describeDisks(Mirrors.Plan preview) {
    return MirrorSteps.isDiskless(preview)
        ? "none, so only its definition and firmware state are saved"
        : preview.disks().stream()
            .map(Mirrors.Disk::device)
            .collect(Collectors.joining(", ", "leave in place; back up ", " without a local copy"));
  }

  @Override
  public String describePlain() {
    return "encrypted disks are backed up decrypted, under the repository's password; the scratch"
        + " files of a read are not encrypted";
  }

  @Override
  public String describeSchedule(String when, boolean quiesce) {
    return "a backup " + when + (quiesce ? ", quiesced if the guest has an agent" : "");
  }

  @Override
  public @Nullable LayerBudget budget(Supplier<LayerBudget> ofChains) {
    return null;
  }

  /// Its retention applies to its backups, unless they have their own.
  @Override
  public Schedule withEffectiveRetention(Schedule schedule) {
    HistoryPolicy history = schedule.history();
    return history.destKeep() != null
        ? schedule
        : schedule.withHistory(new HistoryPolicy(schedule.keep(), false, history.away()));
  }

  @Override
  public void addScrubs(ProtectionPlan plan, List<String> pools, List<String> destinations) {
    // No pool has its data.
  }

  @Override
  public void addDueState(
      ProtectionPlan plan, PolicyChange change, String pool, VmForecast forecast) {
    List<String> destinations = change.after.values(Setting.TO);
    if (!destinations.isEmpty()) {
      plan.attempt(
          ProtectionPart.SNAPSHOT,
          "back it up if that is due",
          () -> {
            destinations.forEach(to ->
                context.varve().copies().follow(ProtectionRecords.subject(plan.vm()), to, true));
            return DueSnapshot.take(context, plan.vm(), pool);
          });
    }
  }

  @Override
  public void addCleanUp(ProtectionPlan plan, PolicyChange change) throws IOException {
    if (change.now.records().mirrors() != null) {
      new MirrorRemoval(context, plan, change.after.values(Setting.TO)).add(change.freesMirrors);
    }
  }

  @Override
  public Redundancy redundancy(
      Collection<String> disks, Map<String, String> sources, List<String> destinations) {
    return new CopyPlacement(context).of(disks, sources, true, _ -> destinations);
  }
}
