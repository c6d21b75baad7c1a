// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.ChainSummary;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ChainSummaryTest {
  @TempDir Path root;

  @Test
  void agreesWithTheFullViewInBothKindsOfPool() throws IOException {
    try (TestBed bed = new TestBed(root).withPool().withDisk("d", MIB)) {
      bed.varve.pools().create(PoolSpec.external("x", Files.createDirectories(root.resolve("x"))));
      bed.varve.disks().create("x", "f", DiskSpec.of(MIB));
      for (String disk : List.of("d", "f")) {
        bed.varve.snapshots().create(at(disk), "s", SnapshotKindChoice.AUTO);
        DiskView view = bed.varve.disks().show(at(disk));
        assertThat(bed.varve.disks().chain(at(disk)))
            .isEqualTo(
                new ChainSummary(view.pool(), disk, view.poolKind(), view.file(), view.depth()));
      }
    }
  }
}
