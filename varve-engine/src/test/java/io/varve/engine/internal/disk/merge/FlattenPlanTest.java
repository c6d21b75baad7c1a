// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.model.NodeRole;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.Test;

/// The layers that the flattening of a clone merges, detaches and frees.
class FlattenPlanTest {
  private static final UUID POOL = new UUID(0, 0);
  private static final UUID TEMPLATE = new UUID(1, 1);
  private static final UUID CLONE = new UUID(1, 2);

  private final List<LayerRow> layers = new ArrayList<>();
  private final LayerRow base = add(TEMPLATE, null, NodeRole.SNAPSHOT);
  private final LayerRow retired = add(TEMPLATE, base, NodeRole.RETIRED);
  private final LayerRow lowest = add(CLONE, retired, NodeRole.SNAPSHOT);
  private final LayerRow active = add(CLONE, lowest, NodeRole.ACTIVE);

  private LayerRow add(UUID disk, LayerRow parent, NodeRole role) {
    UUID id = new UUID(2, layers.size());
    layers.add(
        new LayerRow(id, POOL, POOL, disk, parent == null ? null : parent.id(), role, "", 0, 0, 0));
    return layers.getLast();
  }

  private static DiskRow disk(UUID id, LayerRow top) {
    return new DiskRow(id, POOL, POOL, "disk", 0, top.id(), null, 0, 0);
  }

  private FlattenPlan plan() {
    return FlattenPlan.of(Family.of(layers), disk(CLONE, active));
  }

  private static void assertRefused(ProblemCode code, Runnable call) {
    assertThatThrownBy(call::run)
        .isInstanceOfSatisfying(VarveException.class, e -> assertThat(e.code()).isEqualTo(code));
  }

  @Test
  void theLowestOwnLayerAbsorbsItsChainAndOnlyUnreadRetiredLayersAreFreed() {
    assertThat(plan().run().rows()).containsExactly(lowest, retired, base);
    assertThat(plan().branch()).containsExactlyInAnyOrder(lowest.id(), active.id());
    assertThat(FlattenPlan.lowest(Family.of(layers), disk(CLONE, active))).contains(lowest.id());
    assertThat(plan().unread(Family.of(layers))).containsExactly(retired);

    add(new UUID(1, 3), retired, NodeRole.ACTIVE);
    assertThat(plan().unread(Family.of(layers))).isEmpty();
  }

  @Test
  void aDiskNeedsOwnLayersAndThoseOfAnother() {
    for (DiskRow disk : List.of(disk(TEMPLATE, retired), disk(CLONE, retired))) {
      assertRefused(ProblemCode.INVALID_REQUEST, () -> FlattenPlan.of(Family.of(layers), disk));
      assertThat(FlattenPlan.lowest(Family.of(layers), disk)).isEmpty();
    }
  }

  @Test
  void aSnapshotOnAnotherBranchIsNotLeftBehind() {
    add(CLONE, base, NodeRole.RETIRED);
    assertThat(plan().branch()).hasSize(2);

    add(CLONE, base, NodeRole.SNAPSHOT);
    assertRefused(ProblemCode.NOT_ALLOWED_HERE, this::plan);
  }

  @Test
  void aPlanIsOutdatedByAnyChangeOfItsChain() {
    FlattenPlan plan = plan();
    assertThat(plan.same(plan())).isTrue();

    for (List<LayerRow> chain :
        List.of(
            List.of(retired),
            List.of(retired, base, active),
            List.of(retired.withParent(null), base),
            List.of(retired, add(TEMPLATE, null, NodeRole.SNAPSHOT)))) {
      assertThat(plan.same(new FlattenPlan(new MergeRange(lowest, chain), plan.branch())))
          .isFalse();
    }
  }

  @Test
  void aRangeHoldsOnlyTheLayersThatDisappear() {
    MergeRange range = plan().run();

    assertThat(range.holds(Set.of(base.id()))).isTrue();
    assertThat(range.holds(Set.of(lowest.id()))).isFalse();
    assertThat(range.beneath()).isEqualTo(new MergeRange(retired, List.of(base)));
  }
}
