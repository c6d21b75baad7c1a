// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.GuestOffset;
import io.varve.image.Layer;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.chain.Chain;
import io.varve.image.chain.LayersBelow;
import io.varve.image.op.internal.ClusterMerge;
import io.varve.image.op.internal.KeeperChoice;
import io.varve.image.op.internal.LayerMerge;
import io.varve.image.op.internal.UnitMerge;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2Intake;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.storage.Storage;
import io.varve.testkit.CrashStorage;
import io.varve.testkit.ReferenceDisk;
import io.varve.testkit.SparseBytes;
import io.varve.testkit.SparseStorage;
import io.varve.testkit.Stamp;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// A merge of three layers over a base, cut at each flush and each call: the disk reads the same
/// through all layers, and merging again finishes the work.
@Tag("slow")
class MergeCrashTest {
  private static final int TORN = 6;
  private static final int BITS = 14;
  private static final int CLUSTER = 1 << BITS;
  private static final int PART = CLUSTER / 32;
  private static final int SIZE = 70 * CLUSTER;

  /// The uppermost last; the lowest is beneath the merge.
  private static final class Disk {
    final List<SparseBytes> files = new ArrayList<>();
    final ReferenceDisk reads = new ReferenceDisk(SIZE);

    /// @param shapes one letter a layer: `p`lain, with `s`ubclusters, `h`alf the cluster size,
    ///   `d`ouble the cluster size with subclusters
    Disk(String shapes) throws IOException {
      SplittableRandom random = new SplittableRandom(5);
      for (int i = 0; i < shapes.length(); i++) {
        files.add(new SparseBytes());
        char kind = shapes.charAt(i);
        int bits = kind == 'h' ? BITS - 1 : kind == 'd' ? BITS + 1 : BITS;
        ImageShape shape = new ImageShape(3, bits, 4, kind == 's' || kind == 'd');
        Qcow2Create.create(SparseStorage.of(files.getLast()), shape.options(SIZE));
        try (Chain chain = chain(0, SparseStorage.of(files.getLast()))) {
          for (int write = 0; write < 14; write++) {
            int length = random.nextBoolean() ? 3 * PART : CLUSTER + 3 * PART;
            long at = random.nextInt((SIZE - length) / PART) * (long) PART;
            // Not in the uppermost: with clusters to use again it counts none ahead.
            if (write % 5 == 4 && i < shapes.length() - 1) {
              chain.zero(GuestOffset.of(at), length, ZeroMode.UNMAP);
              reads.zero(at, length);
            } else {
              chain.write(GuestOffset.of(at), Stamp.data(at, length, 100 * i + write));
              reads.write(at, Stamp.data(at, length, 100 * i + write));
            }
            // Else clusters counted ahead stay behind as a gap, which is used first.
            chain.flush();
          }
        }
      }
    }

    /// @param keeper from the top, which lies in that storage and can be written
    Chain chain(int keeper, Storage kept) throws IOException {
      List<Layer> layers = new ArrayList<>();
      for (int i = 0; i < files.size(); i++) {
        SparseBytes file = files.get(files.size() - 1 - i);
        layers.add(
            i == keeper
                ? Qcow2Layer.open(kept, Qcow2Options.readWrite())
                : Qcow2Layer.open(
                    new SparseStorage("layer" + i, file.fork(), true), Qcow2Options.readOnly()));
      }
      return Chain.of(layers);
    }

    SparseBytes file(int fromTop) {
      return files.get(files.size() - 1 - fromTop);
    }

    void requireSame(Chain chain) throws IOException {
      reads.assertMatches((at, dst) -> chain.read(GuestOffset.of(at), dst));
    }
  }

  private static void merge(Chain chain, int keeper) throws IOException {
    int count = chain.depth() - 1;
    List<Qcow2Layer> run =
        chain.layers().subList(0, count).stream().map(Qcow2Layer.class::cast).toList();
    LayerMerge work = UnitMerge.of(chain, run, SIZE);
    // The layers with half the cluster size select the general merge.
    if (run.stream().allMatch(layer -> layer.clusterSize() >= CLUSTER)) {
      assertThat(KeeperChoice.of(run, SIZE).possible(keeper)).isTrue();
      work = ClusterMerge.of(run, keeper, SIZE, LayersBelow.from(chain, count));
    }
    if (keeper == 0) {
      new Qcow2Intake(run.getFirst()).makeRoom(SIZE);
    }
    // Small epochs, some of which take none but clusters that were counted before.
    work.run(0, (_, _, _) -> run.get(keeper).flush());
    run.get(keeper).flush();
    if (keeper == 0) {
      new Qcow2Intake(run.getFirst()).cutTail();
    }
  }

  @ParameterizedTest
  @CsvSource({
    "ppss,0", "ppss,2", "psps,0", "psps,1", "psps,2", "sssp,0", "sssp,1", "ssss,1", "pppp,2",
    "phps,0", "shsp,0", "ppdd,0", "ppdd,2", "ssdd,0", "ssdd,2",
  })
  void aCutMergeChangesNothingAndGoesOn(String shapes, int keeper) throws IOException {
    Disk disk = new Disk(shapes);
    CrashStorage storage = new CrashStorage(disk.file(keeper).fork());
    try (Chain chain = disk.chain(keeper, storage)) {
      merge(chain, keeper);
    }
    int[] judged = new int[1];
    storage.images(
        new SplittableRandom(11),
        TORN,
        image -> {
          try {
            judge(disk, keeper, image.bytes(), judged[0]++ % 8 == 0);
          } catch (IOException e) {
            throw new UncheckedIOException(image.toString(), e);
          } catch (AssertionError e) {
            throw new AssertionError(image + ": " + e.getMessage(), e);
          }
        });
    assertThat(judged[0]).isGreaterThan(100);
  }

  private static void judge(Disk disk, int keeper, SparseBytes kept, boolean goOn)
      throws IOException {
    assertThat(Qcow2Check.check(SparseStorage.of(kept.fork()), CheckProgress.NONE).sound())
        .isTrue();
    try (Chain chain = disk.chain(keeper, SparseStorage.of(kept))) {
      disk.requireSame(chain);
      if (goOn) {
        merge(chain, keeper);
        disk.requireSame(chain);
      }
    }
    if (goOn) {
      SparseStorage base = new SparseStorage("base", disk.files.getFirst().fork(), true);
      try (Chain merged =
          Chain.of(
              List.of(
                  Qcow2Layer.open(SparseStorage.of(kept), Qcow2Options.readOnly()),
                  Qcow2Layer.open(base, Qcow2Options.readOnly())))) {
        disk.requireSame(merged);
      }
    }
  }
}
