// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.ApplyOutcome;
import io.varve.engine.model.ApplySpec;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.ExportSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.image.LayerFormat;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A copy on external storage, one image with its snapshots inside, follows its origin.
final class ApplyInsideTest {
  @TempDir Path root;
  private TestBed bed;
  private TestBed copy;

  private static final class Crash extends Error {
    private static final long serialVersionUID = 1L;
  }

  @BeforeEach
  void open() throws IOException {
    bed = new TestBed(root.resolve("a")).withPool().withDisk("d", 4 * MIB);
    bed.write("d", 0, 1, 4 * BLOCK);
    snapshot(bed, "s1");
    bed.write("d", BLOCK, 2, 5000);
    bed.varve.data().zero(at("d"), 2 * BLOCK, BLOCK);
    snapshot(bed, "s2");
    bed.write("d", 30 * BLOCK, 3, 512);
    bed.varve.disks().resize(at("d"), 5 * MIB, false);
    snapshot(bed, "s3");
    copy = external(root.resolve("b"));
  }

  private static TestBed external(Path root) throws IOException {
    TestBed bed = new TestBed(root, new MemoryCatalog(), StepHook.NONE);
    Files.createDirectories(bed.folder);
    bed.varve.pools().create(PoolSpec.external(POOL, bed.folder));
    return bed;
  }

  private static void snapshot(TestBed bed, String name) {
    bed.varve.snapshots().create(at("d"), name, SnapshotKindChoice.AUTO);
  }

  private byte[] stream(String from, String to, DiffSpec spec) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    bed.varve.diffs().send(from == null ? null : at(from), at(to), spec, out);
    return out.toByteArray();
  }

  private byte[] stream(String from, String to) {
    return stream(from, to, DiffSpec.USUAL);
  }

  private static ApplyOutcome apply(Varve varve, byte[] stream, ApplySpec spec) {
    return varve.diffs().apply(at("p/d"), new ByteArrayInputStream(stream), spec);
  }

  private ApplyOutcome apply(byte[] stream) {
    return apply(copy.varve, stream, ApplySpec.USUAL);
  }

  private static void assertHealthy(TestBed copy) {
    DoctorSpec deep = new DoctorSpec(false, true);
    assertThat(copy.varve.upkeep().doctor(POOL, deep).ailments()).isEmpty();
  }

  @Test
  void aCopyIsMadeAndFollows() {
    ApplyOutcome made = apply(stream(null, "d@s1"));
    assertThat(made.verified()).isTrue();
    assertThat(copy.readAll("d")).isEqualTo(bed.readAll("d@s1"));
    assertThat(apply(stream("d@s1", "d@s2")).moved()).isTrue();
    assertThat(copy.readAll("d")).isEqualTo(bed.readAll("d@s2"));
    assertThat(apply(stream("d@s2", "d@s3")).verified()).isTrue();
    for (String each : new String[] {"d@s1", "d@s2", "d@s3"}) {
      assertThat(copy.readAll(each)).isEqualTo(bed.readAll(each));
    }
    assertThat(copy.readAll("d")).isEqualTo(bed.readAll("d@s3"));
    assertThat(copy.tree("d")).containsExactly("s1<-", "s2<s1", "s3<s2", "*p/d<s3");
    assertThat(TestBed.files(copy.folder)).hasSize(1);
    assertHealthy(copy);
  }

  @Test
  void applyingAgainChangesNothing() {
    apply(stream(null, "d@s1"));
    apply(stream("d@s1", "d@s2"));
    ApplyOutcome again = apply(stream("d@s1", "d@s2"));
    assertThat(again.already()).isTrue();
    assertThat(again.moved()).isTrue();
    assertThat(apply(stream(null, "d@s1")).moved()).isFalse();
    assertThat(copy.readAll("d")).isEqualTo(bed.readAll("d@s2"));
  }

  @Test
  void aCopyMadeOtherwiseIsKnownByItsContent() {
    Path file = root.resolve("d.raw");
    bed.varve.disks().exportImage(at("d@s1"), file, ExportSpec.of(LayerFormat.RAW));
    copy.varve.disks().importImage(POOL, "d", file, LayerFormat.RAW);
    assertThatThrownBy(() -> apply(stream("d@s1", "d@s2")))
        .isInstanceOf(RefusedException.class)
        .hasMessageContaining("--base-checksum");
    apply(stream("d@s1", "d@s2", DiffSpec.USUAL.withBaseDigest(true)));
    assertThat(copy.readAll("d")).isEqualTo(bed.readAll("d@s2"));
    assertThat(copy.tree("d")).containsExactly("s1<-", "s2<s1", "*p/d<s2");
  }

  @Test
  void aSnapshotOfSuchACopyIsKnownToo() {
    Path file = root.resolve("d.raw");
    bed.varve.disks().exportImage(at("d@s1"), file, ExportSpec.of(LayerFormat.RAW));
    copy.varve.disks().importImage(POOL, "d", file, LayerFormat.RAW);
    copy.varve.snapshots().create(at("d"), "mine", SnapshotKindChoice.AUTO);
    apply(stream("d@s1", "d@s2", DiffSpec.USUAL.withBaseDigest(true)));
    assertThat(copy.readAll("d")).isEqualTo(bed.readAll("d@s2"));
    assertThat(copy.tree("d")).containsExactly("mine<-", "s2<mine", "*p/d<s2");
  }

  @Test
  void whatWasWrittenToTheCopyIsNotLostUnasked() {
    apply(stream(null, "d@s1"));
    copy.write("d", 0, 9, BLOCK);
    byte[] stream = stream("d@s1", "d@s2");
    assertThatThrownBy(() -> apply(stream))
        .isInstanceOf(RefusedException.class)
        .hasMessageContaining("--keep-as");
    assertThat(apply(copy.varve, stream, ApplySpec.USUAL.withStay(true)).moved()).isFalse();
    assertThat(copy.read("d", 0)).isEqualTo(9);
    assertThat(copy.readAll("d@s2")).isEqualTo(bed.readAll("d@s2"));
    apply(copy.varve, stream("d@s2", "d@s3"), ApplySpec.USUAL.withKeepAs("mine"));
    assertThat(copy.readAll("d")).isEqualTo(bed.readAll("d@s3"));
    assertThat(copy.read("d@mine", 0)).isEqualTo(9);
    assertHealthy(copy);
  }

  @Test
  void aStreamThatIsWrongLeavesTheCopyAsItWas() {
    apply(stream(null, "d@s1"));
    byte[] stream = stream("d@s1", "d@s2");
    assertThatThrownBy(() -> apply(Arrays.copyOf(stream, stream.length - 1)))
        .isInstanceOf(DamagedException.class)
        .hasMessageContaining("truncated");
    copy.write("d", 5 * BLOCK, 9, BLOCK);
    snapshot(copy, "x");
    assertThatThrownBy(() -> apply(copy.varve, stream, ApplySpec.USUAL.withTrustBase("x")))
        .isInstanceOf(DamagedException.class)
        .hasMessageContaining("its checksum differs");
    assertThat(copy.tree("d")).containsExactly("s1<-", "x<s1", "*p/d<x");
    assertThat(copy.readAll("d@s1")).isEqualTo(bed.readAll("d@s1"));
    assertThat(copy.read("d", 5 * BLOCK)).isEqualTo(9);
    assertHealthy(copy);
  }

  /// Cut at every step, the disk is as before or at the result, and the same stream again leads
  /// there.
  @Test
  void whatWasCutShortIsAppliedAgain() throws IOException {
    for (boolean crash : new boolean[] {true, false}) {
      int cut = 0;
      while (cutOnce(crash, cut)) {
        cut++;
      }
      // Two steps to receive, two to go there.
      assertThat(cut).isEqualTo(4);
    }
  }

  private boolean cutOnce(boolean crash, int at) throws IOException {
    try (TestBed own = external(Files.createTempDirectory(root, "copy"))) {
      apply(own.varve, stream(null, "d@s1"), ApplySpec.USUAL);
      byte[] stream = stream("d@s1", "d@s2");
      AtomicInteger steps = new AtomicInteger();
      Varve cuttable =
          own.again((_, _) -> {
            if (steps.getAndIncrement() == at) {
              if (crash) {
                throw new Crash();
              }
              throw new IllegalStateException("no more");
            }
          });
      boolean wasCut = false;
      try {
        apply(cuttable, stream, ApplySpec.USUAL);
      } catch (Crash | VarveException _) {
        wasCut = true;
      }
      assertThat(own.readAll("d")).isIn(bed.readAll("d@s1"), bed.readAll("d@s2"));
      apply(own.varve, stream, ApplySpec.USUAL);
      assertThat(own.readAll("d")).isEqualTo(bed.readAll("d@s2"));
      assertThat(own.tree("d")).containsExactly("s1<-", "s2<s1", "*p/d<s2");
      assertHealthy(own);
      return wasCut;
    }
  }
}
