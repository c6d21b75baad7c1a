// SPDX-License-Identifier: Apache-2.0
package io.varve.image.diff.internal;

import static io.varve.image.qcow2.TestImages.layer;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.LookedAtLayer;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.chain.Chain;
import io.varve.image.diff.DiffTotals;
import io.varve.image.op.Progress;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class DiffOpTest {
  private static final int CLUSTER = 64 << 10;
  private static final int CLUSTERS = 4096;

  @Test
  void looksAtARunOnceHoweverTheOtherSideIsDivided() throws IOException {
    LookedAtLayer run = LookedAtLayer.run((long) CLUSTERS * CLUSTER);
    Qcow2Layer divided = layer((long) CLUSTERS * CLUSTER);
    for (long i = 0; i < CLUSTERS; i += 2) {
      divided.zero(GuestOffset.of(i * CLUSTER), CLUSTER, ZeroMode.UNMAP, Below.NOTHING);
    }
    try (Chain to = Chain.of(List.of(run));
        Chain from = Chain.of(List.of(divided))) {
      DiffTotals totals = DiffOp.total(new DiffOp.Sides(from, 1, to, 1, false));
      assertThat(totals).isEqualTo(new DiffTotals(1, (long) CLUSTERS * CLUSTER, 0));
      assertThat(run.entries()).isLessThanOrEqualTo(4 * CLUSTERS);
    }
  }

  @Test
  void forcedRangesAreJoinedWithTheDifferenceAndEndWithTheDisk() throws IOException {
    LookedAtLayer base = LookedAtLayer.run(10L * CLUSTER);
    Qcow2Layer top = layer(10L * CLUSTER);
    for (long cluster : List.of(2L, 4L, 7L)) {
      top.zero(GuestOffset.of(cluster * CLUSTER), CLUSTER, ZeroMode.UNMAP, Below.NOTHING);
    }
    try (Chain to = Chain.of(List.of(top, base))) {
      DiffOp.Sides sides =
          new DiffOp.Sides(Chain.of(List.of(base)), 0, to, 1, false)
              .withForced(
                  List.of(
                      new DiffOp.Range(CLUSTER, 6L * CLUSTER),
                      new DiffOp.Range(9L * CLUSTER, 12L * CLUSTER)));
      List<String> found = new ArrayList<>();
      DiffOp.ranges(
          sides,
          (start, length, zero) ->
              found.add(start / CLUSTER + "+" + length / CLUSTER + (zero ? " zero" : "")));
      assertThat(found)
          .containsExactly("1+1", "2+1 zero", "3+1", "4+1 zero", "5+1", "7+1 zero", "9+1");
    }
  }

  @Test
  void aDigestLooksAtARunOnce() throws IOException {
    LookedAtLayer run = LookedAtLayer.run(64L << 20);
    try (Chain disk = Chain.of(List.of(run))) {
      DiskDigest.of(disk, Progress.NONE);
    }
    assertThat(run.entries()).isBetween(1024L, 2048L);
  }
}
