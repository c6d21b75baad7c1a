// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.system.Redundancy;
import io.varve.engine.model.Schedule;
import io.varve.engine.view.Mirrors;
import io.varve.ops.OperationContext;
import io.varve.ops.policy.Policy;
import io.varve.ops.policy.Setting;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// The parts of a protection plan that depend on where the states will be: as snapshots in a pool,
/// or only in repositories. The new policy selects it, since the VM may have another placement
/// until the plan has run.
sealed interface PlacementSteps permits SnapshotSteps, DirectSteps {
  static PlacementSteps of(Policy policy, OperationContext context) {
    return policy.get(Setting.DIRECT) ? new DirectSteps(context) : new SnapshotSteps(context);
  }

  /// The pool for new mirrors or records. It may not exist until [#createPool].
  String choosePool(@Nullable String requested);

  void createPool(String pool);

  /// False if the mirrors or records must leave the pool that they have had.
  boolean canStayIn(String pool);

  /// Refuses destinations that cannot get the states.
  ///
  /// @param vm null for a rule, and for a domain that is not registered
  void requireDestinations(List<String> destinations, @Nullable String vm);

  /// Like [#requireDestinations], for a VM whose disks stay in place.
  void requireDestinations(PolicyChange change, boolean inUpkeep);

  /// The step that leaves the disks in place.
  String describeDisks(Mirrors.Plan preview);

  /// What `plainMirror` exposes.
  String describePlain();

  /// Such as `a snapshot every day at 02:00`.
  ///
  /// @param when such as `every day at 02:00`
  String describeSchedule(String when, boolean quiesce);

  /// Null if the states add no layers.
  @Nullable LayerBudget budget(Supplier<LayerBudget> ofChains);

  /// The schedule with the retention that its destinations get by default.
  Schedule withEffectiveRetention(Schedule schedule);

  /// @param pools those of the VM's disks
  void addScrubs(ProtectionPlan plan, List<String> pools, List<String> destinations);

  /// Adds the step that takes a state if one is due.
  void addDueState(ProtectionPlan plan, PolicyChange change, String pool, VmForecast forecast)
      throws IOException;

  /// Adds the steps that free what the former placement has stored.
  void addCleanUp(ProtectionPlan plan, PolicyChange change) throws IOException;

  /// @param sources see [MirrorSteps#sources]
  Redundancy redundancy(
      Collection<String> disks, Map<String, String> sources, List<String> destinations);
}
