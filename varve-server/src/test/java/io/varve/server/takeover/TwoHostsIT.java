// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.export.DetachDisk;
import io.varve.api.export.DetachedDisk;
import io.varve.api.export.ExportOperations;
import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.view.Internals;
import io.varve.server.cluster.ClusterBed;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A cluster that is too small for takeovers.
@Tag("cluster")
class TwoHostsIT {
  @Test
  void aForcedDetachFreesADiskOfAStoppedMemberThatHasNoAttachment(@TempDir Path folder)
      throws IOException {
    try (ClusterBed bed = ClusterBed.of(folder, 2)) {
      ClusterBed.Node h1 = bed.host(1);
      ClusterBed.Node h2 = bed.host(2);
      DiskAddress disk = DiskAddress.parse("main/a");
      h1.varve().pools().create(PoolSpec.virtual("main", folder.resolve("main")));
      h1.varve().disks().create("main", "a", DiskSpec.of(1 << 20));
      Internals.of(h1.varve()).sharedPools().share("main");
      ClusterBed.await(
          "h2 has the pool", () -> !Internals.of(h2.varve()).sharedPools().list().isEmpty());
      h2.stop();
      try (Varve stopped = Varve.open(EngineConfig.of(h2.home, SqliteCatalog.ofHome(h2.home)))) {
        // The owner row that a migration leaves.
        Internals.of(stopped).owners().claim(List.of(disk), "vm");
      }
      h1.awaitSeeing(h2, false);

      DetachedDisk result =
          h1.command(ExportOperations.DETACH, new DetachDisk("main", "a", true, null, false));

      assertThat(result.revokedOn()).isEqualTo("h2");
      assertThat(Internals.of(h1.varve()).owners().of(disk)).isNull();
    }
  }
}
