// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.disk.space.DiskViews;
import io.varve.engine.internal.disk.space.LayerSpaces;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ListingDuringRevertTest {
  @Test
  void aDiskIsListedIfItsActiveLayerIsRemovedAfterItWasRead(@TempDir Path root) throws IOException {
    try (TestBed bed = new TestBed(root).withPool().withDisk("d", MIB)) {
      bed.varve.snapshots().create(at("d"), "one", SnapshotKindChoice.AUTO);
      bed.varve.snapshots().create(at("d"), "two", SnapshotKindChoice.AUTO);
      Context context = MetadataLogs.context(bed.config);
      PoolRow pool = context.read(CatalogTx::pools).getFirst();
      DiskRow disk = context.read(tx -> tx.disksOfPool(pool.id())).getFirst();
      Family family = context.read(tx -> Family.read(tx, disk.family()));
      Path file = bed.varve.disks().path(at("d"));
      byte[] contents = Files.readAllBytes(file);
      bed.varve.snapshots().revertAndDiscard(at("d@one"));
      // The listing reads the file before the revert deletes it.
      Files.write(file, contents);

      DiskView view =
          new DiskViews(context, new LayerSpaces(context::now, null))
              .of(new ResolvedDisk(new PoolDirectory(pool), disk), family);

      assertThat(view.file()).isEqualTo(file);
      assertThat(view.problem()).isNull();
    }
  }
}
