// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.integrity.ScrubResult;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// An unfinished merge must not hide damage in its lower layer.
final class ScrubAfterMergeTest {
  private static final int SIZE = 9 * BLOCK + BLOCK / 2;

  @TempDir Path root;
  private TestBed bed;
  private Path lower;

  @BeforeEach
  void queueMerge() {
    bed = new TestBed(root).withPool();
    bed.varve.disks().create("p", "d", DiskSpec.of(SIZE).withClusterSize(4096));
    bed.write("d", 0, 1, SIZE);
    lower = bed.varve.disks().path(at("d"));
    bed.varve.snapshots().create(at("d"), "s", SnapshotKindChoice.AUTO);
    bed.write("d", 0, 2, 4096);
    assertThat(scrub().damage()).isEmpty();
    bed.varve.snapshots().delete(at("d@s"));
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private ScrubResult scrub() {
    return Internals.of(bed.varve).integrity().scrub(ScrubSpec.of("p"));
  }

  @Test
  void damageInThePartialLastBlockIsReported() throws IOException {
    assertThat(bed.diesBefore("commit", varve -> varve.jobs().runAll(null))).isTrue();
    assertThat(scrub().damage()).isEmpty();

    assertThat(BitRot.inData(lower, SIZE - 1)).isTrue();

    assertThat(scrub().damage()).hasSize(1);
  }

  @Test
  void cancellingAMergeThatDamageBlocksKeepsTheDamageKnown() throws IOException {
    assertThat(BitRot.inData(lower, BLOCK / 2)).isTrue();
    JobView merge = bed.runJobs().getFirst();
    assertThat(merge.state()).isEqualTo(JobState.BLOCKED);

    bed.varve.jobs().cancel(merge.id().toString());

    assertThat(scrub().damage()).hasSize(1);
  }
}
