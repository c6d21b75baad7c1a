// SPDX-License-Identifier: Apache-2.0
package example;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/// Creates a pool below the given directory, clones a disk twice, and prints the clones' files.
public final class GoldenImage {
  private GoldenImage() {}

  public static void main(String[] arguments) throws IOException {
    Path home = Files.createTempDirectory(Path.of(arguments[0]).toAbsolutePath(), "varve");
    try (Varve varve = Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)))) {
      varve.pools().create(PoolSpec.virtual("cloud", home.resolve("cloud")));
      varve.disks().create("cloud", "golden", DiskSpec.of(10L << 30));
      DiskAddress golden = DiskAddress.disk("cloud", "golden");
      varve.snapshots().create(golden, "v1", SnapshotKindChoice.AUTO);
      for (CloneOutcome clone : varve.clones().fast(golden.at("v1"), List.of("web-1", "web-2"))) {
        IO.println(clone.disk().file());
      }
    }
  }
}
