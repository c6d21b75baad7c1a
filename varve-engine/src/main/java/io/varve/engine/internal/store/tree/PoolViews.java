// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.MemberRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.StoreView;
import io.varve.image.qcow2.Qcow2Space;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.StorageCapabilities;
import io.varve.image.storage.internal.StoreFacts;
import io.varve.image.storage.internal.StoreProbe;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Builds pool views. An unavailable path is reported as the view's problem.
public record PoolViews(Context context) {

  /// @param probe whether to test the file system's capabilities
  public PoolView view(PoolRow row, boolean probe) {
    return view(row, probe, true);
  }

  /// Opens no layer, and reports no allocated bytes.
  public PoolView withoutSpace(PoolRow row) {
    return view(row, false, false);
  }

  private PoolView view(PoolRow row, boolean probe, boolean space) {
    PoolDirectory poolDir = new PoolDirectory(row);
    String problem = null;
    StoreView store = null;
    boolean extended = false;
    boolean responds = false;
    try {
      context.rows().requireResponding(poolDir);
      responds = true;
      poolDir.requirePresent();
      extended = poolDir.extendedL2();
      store = probe ? probe(poolDir) : null;
    } catch (IOException | VarveException e) {
      problem = Problems.of(e).getMessage();
    }
    String found = problem;
    StoreView facts = store;
    List<LayerRow> layers = context.read(tx -> tx.layersOfPool(row.id()));
    long allocated = responds && space ? allocated(poolDir, layers) : 0;
    boolean parted = extended;
    return context.read(tx -> view(tx, row, layers.size(), allocated, parted, facts, found));
  }

  private static PoolView view(
      CatalogTx tx,
      PoolRow row,
      int layers,
      long allocated,
      boolean extendedL2,
      @Nullable StoreView store,
      @Nullable String problem) {
    List<MemberRow> members = tx.members(row.id());
    return new PoolView(
        row.id(),
        row.name(),
        Path.of(row.path()),
        row.kind(),
        row.profile(),
        row.compaction(),
        names(members, MemberRow.Role.HOST),
        names(members, MemberRow.Role.WITNESS),
        store,
        Policy.verdicts(tx, row),
        tx.disksOfPool(row.id()).size(),
        tx.countSnapshots(row.id()),
        layers,
        allocated,
        Duration.ofMillis(row.undeleteMillis()),
        extendedL2,
        problem);
  }

  private static List<String> names(List<MemberRow> members, MemberRow.Role role) {
    return members.stream().filter(m -> m.role() == role).map(MemberRow::name).toList();
  }

  private long allocated(PoolDirectory poolDir, List<LayerRow> layers) {
    long sum = 0;
    for (LayerRow layer : layers) {
      try (FileStorage file =
          FileStorage.open(poolDir.file(layer), FileAccess.READ_ONLY, LockMode.NONE)) {
        sum += Qcow2Space.allocatedBytes(file);
      } catch (IOException _) {
        // A missing file uses no space, and its disk's view reports it.
        sum += 0;
      }
    }
    try {
      sum += poolDir.virtual() ? StateFolder.of(context, poolDir).allocatedBytes() : 0;
    } catch (IOException _) {
      // A VM state was deleted concurrently, or this user cannot read it.
      sum += 0;
    }
    return sum;
  }

  private static StoreView probe(PoolDirectory poolDir) throws IOException {
    if (!Files.isDirectory(poolDir.folder())) {
      return device(poolDir.root());
    }
    StoreFacts facts = StoreProbe.probe(poolDir.folder());
    return new StoreView(
        facts.fileSystem(),
        facts.punch(),
        facts.reflink(),
        facts.directIo(),
        facts.sparse(),
        facts.locks(),
        facts.blockSize(),
        facts.totalBytes(),
        facts.freeBytes());
  }

  private static StoreView device(Path path) throws IOException {
    try (FileStorage file = FileStorage.open(path, FileAccess.READ_ONLY, LockMode.NONE)) {
      StorageCapabilities can = file.capabilities();
      return new StoreView(
          "block device",
          can.punch(),
          can.reflink(),
          false,
          can.sparse(),
          true,
          512,
          file.size(),
          0);
    }
  }
}
