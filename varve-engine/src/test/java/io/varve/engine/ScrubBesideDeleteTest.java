// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.integrity.ScrubResult;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A scrub reads without locks, so a delete can remove the files that it is about to open.
@Tag("slow")
final class ScrubBesideDeleteTest {
  private static final List<String> SNAPSHOTS = List.of("s0", "s1", "s2");

  @TempDir Path root;

  /// Each upper layer has a whole block first, and later a part of a block of the lowest layer.
  private TestBed withSnapshots(String folder) throws IOException {
    TestBed bed = new TestBed(Files.createDirectory(root.resolve(folder))).withPool();
    bed.varve.disks().create("p", "d", DiskSpec.of(2 * MIB).withClusterSize(4096));
    bed.write("d", MIB, 9, 4 * BLOCK);
    for (int i = 0; i < SNAPSHOTS.size(); i++) {
      bed.write("d", 0, i + 1, BLOCK);
      bed.write("d", MIB + (long) i * BLOCK, i + 1, 4096);
      bed.varve.snapshots().create(at("d"), SNAPSHOTS.get(i), SnapshotKindChoice.AUTO);
    }
    return bed;
  }

  private static ScrubResult scrub(Varve varve) {
    return Internals.of(varve).integrity().scrub(ScrubSpec.of("p"));
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aDeleteAtAnyReadIsNeitherAFailureNorDamage(boolean hasChecksums) throws IOException {
    for (String victim : List.of("s0", "s1", "s2", "all")) {
      int read = 1;
      while (deletesAt(read, victim, hasChecksums)) {
        read++;
      }
      assertThat(read).isGreaterThan(SNAPSHOTS.size());
    }
  }

  /// Returns false if the scrub has fewer reads.
  private boolean deletesAt(int read, String victim, boolean hasChecksums) throws IOException {
    AtomicInteger reads = new AtomicInteger();
    try (TestBed bed = withSnapshots(victim + "-" + read);
        Varve scrubber =
            bed.reportingTo((_, _, _) -> {
              if (reads.incrementAndGet() == read) {
                CompletableFuture.runAsync(() -> delete(bed, victim)).join();
              }
            })) {
      if (hasChecksums) {
        scrub(bed.varve);
      }

      ScrubResult during = scrub(scrubber);
      ScrubResult after = scrub(bed.varve);

      assertThat(List.of(during.failed(), during.damage(), after.failed(), after.damage()))
          .as("%s deleted at read %d", victim, read)
          .allMatch(List::isEmpty);
      assertThat(after.postponed()).isEmpty();
    }
    return reads.get() >= read;
  }

  private static void delete(TestBed bed, String victim) {
    for (String name : victim.equals("all") ? SNAPSHOTS : List.of(victim)) {
      bed.varve.snapshots().delete(at("d@" + name));
    }
    bed.runJobs();
  }

  @Test
  void aFileThatNoDeleteHasRemovedIsAFailure() throws IOException {
    try (TestBed bed = new TestBed(root).withPool().withDisk("d", MIB)) {
      Path layer = bed.varve.disks().path(at("d"));
      bed.varve.snapshots().create(at("d"), "s", SnapshotKindChoice.AUTO);
      Files.delete(layer);

      assertThat(scrub(bed.varve).failed()).singleElement().asString().contains("is missing");
    }
  }
}
