// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import static io.varve.image.qcow2.TestImages.fill;
import static io.varve.image.qcow2.TestImages.image;
import static io.varve.image.qcow2.TestImages.open;
import static io.varve.image.qcow2.TestImages.pattern;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.chain.Chain;
import io.varve.image.chain.InterruptedStorage;
import io.varve.image.chain.LayersBelow;
import io.varve.image.op.Progress;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Intake;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// A guest writes into the active layer right after an operation that fills it has looked there.
class GuestBesideFillTest {
  private static final int CLUSTER = 64 << 10;
  private static final int SUBCLUSTER = CLUSTER / 32;
  private static final int SIZE = 16 * CLUSTER;

  /// What was asked last of the layer beneath the top: the guest writes once it has answered.
  private InterruptedStorage reads;

  private Qcow2Layer top;
  private Qcow2Layer middle;
  private Qcow2Layer base;
  private Chain disk;

  @BeforeEach
  void make() throws IOException {
    top = layer();
    base = layer();
    fill(base, 0, SIZE, 1);
  }

  @AfterEach
  void close() throws IOException {
    disk.close();
  }

  private static Qcow2Layer layer() throws IOException {
    return open(image(Qcow2CreateOptions.ofSize(SIZE).withExtendedL2(true)));
  }

  private interface Filling {
    void into(Qcow2Layer layer) throws IOException;
  }

  /// Opens a layer anew after it was filled: it reads its index when it is first asked.
  private Qcow2Layer interrupted(Filling filling) throws IOException {
    MemoryStorage file = image(Qcow2CreateOptions.ofSize(SIZE).withExtendedL2(true));
    try (Qcow2Layer layer = open(file)) {
      filling.into(layer);
    }
    reads = new InterruptedStorage(file.reopen(true));
    return Qcow2Layer.open(reads, Qcow2Options.readOnly());
  }

  private void withMiddle(Filling filling) throws IOException {
    middle = interrupted(filling);
    disk = Chain.of(List.of(top, middle, base));
  }

  private static void zeros(Qcow2Layer layer) throws IOException {
    layer.zero(GuestOffset.ZERO, SIZE, ZeroMode.UNMAP, Below.NOTHING);
  }

  private void guestWrites(int at, int length) {
    reads.afterNextRead(() -> disk.write(GuestOffset.of(at), ByteBuffer.wrap(pattern(length, 9))));
  }

  /// @param rest what shows around it
  private static void assertKept(Chain chain, int at, int length, int rest) throws IOException {
    ByteBuffer all = ByteBuffer.allocate(SIZE);
    chain.read(GuestOffset.ZERO, all);
    byte[] expected = pattern(SIZE, rest);
    System.arraycopy(pattern(length, 9), 0, expected, at, length);
    assertThat(all.array()).isEqualTo(expected);
  }

  private Chain without() {
    return Chain.of(List.of(top, base));
  }

  @Test
  void zerosThatAreMergedByUnitsSpareIt() throws IOException {
    withMiddle(GuestBesideFillTest::zeros);
    guestWrites(CLUSTER + 512, 4096);

    UnitMerge.of(disk, List.of(top, middle), SIZE).run(0, (_, _, _) -> {});

    assertKept(without(), CLUSTER + 512, 4096, 0);
  }

  private void mergeByClusters(Qcow2Layer... run) throws IOException {
    Below below = LayersBelow.from(disk, run.length);
    ClusterMerge.of(List.of(run), 0, SIZE, below).run(0, (_, _, _) -> {});
  }

  @Test
  void zerosThatAreMergedByClustersSpareIt() throws IOException {
    withMiddle(GuestBesideFillTest::zeros);
    guestWrites(512, 4096);

    mergeByClusters(top, middle);

    assertKept(without(), 512, 4096, 0);
  }

  @Test
  void dataThatIsMergedByClustersSparesIt() throws IOException {
    withMiddle(layer -> fill(layer, 0, SIZE, 2));
    guestWrites(512, 4096);

    mergeByClusters(top, middle);

    assertKept(without(), 512, 4096, 2);
  }

  @Test
  void partsOfAClusterThatAreMergedSpareIt() throws IOException {
    Qcow2Layer upper = layer();
    fill(upper, 0, SUBCLUSTER, 2);
    Qcow2Layer lower = interrupted(layer -> fill(layer, SUBCLUSTER, SIZE - SUBCLUSTER, 2));
    disk = Chain.of(List.of(top, upper, lower, base));
    // The lower one is asked for the second part, once the upper one has answered for the first.
    guestWrites(0, SUBCLUSTER);

    mergeByClusters(top, upper, lower);

    assertKept(without(), 0, SUBCLUSTER, 2);
  }

  @Test
  void aClusterThatAnInternalSnapshotSharesGetsNoZerosBetweenItsParts() throws IOException {
    withMiddle(layer -> fill(layer, 0, SUBCLUSTER, 1));
    fill(top, 10 * SUBCLUSTER, SUBCLUSTER, 9);
    top.snapshots().create("shared", Instant.EPOCH);

    assertThat(ClusterMerge.possible(List.of(top, middle))).isFalse();
    assertThatThrownBy(() -> mergeByClusters(top, middle)).hasMessageContaining("UnitMerge");
    UnitMerge.of(disk, List.of(top, middle), SIZE).run(0, (_, _, _) -> {});

    assertKept(without(), 10 * SUBCLUSTER, SUBCLUSTER, 1);
  }

  @Test
  void whatAnotherBaseWouldNotShowSparesIt() throws IOException {
    middle = interrupted(layer -> fill(layer, 0, SIZE, 2));
    disk = Chain.of(List.of(top, middle));
    guestWrites(CLUSTER + 512, 4096);

    RebaseOp.rebase(disk, Chain.of(List.of(base)), 0, false, Progress.NONE);

    assertKept(without(), CLUSTER + 512, 4096, 2);
  }

  @Test
  void aFillMayCoverTheLastClusterBehindTheEndOfTheDisk() throws IOException {
    Qcow2Layer odd = open(image(Qcow2CreateOptions.ofSize(512)));
    disk = Chain.of(List.of(odd));
    ByteBuffer whole = ByteBuffer.wrap(pattern(CLUSTER, 2));

    assertThat(new Qcow2Intake(odd).fill(GuestOffset.ZERO, whole, Below.NOTHING))
        .isEqualTo(CLUSTER);
  }
}
