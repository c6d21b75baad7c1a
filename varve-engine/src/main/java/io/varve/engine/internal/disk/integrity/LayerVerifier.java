// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.model.NodeRole;
import io.varve.engine.text.Count;
import io.varve.image.BackingReference;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.CheckReport;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Verifies frozen layers and records their damage.
///
/// The first pass takes no lock, so that hours of reading block no delete or merge. Whatever it
/// finds is only a suspicion until a second pass has seen it with the layer locked.
public record LayerVerifier(Context context) {

  /// @param damaged blocks that do not match, and that something reads
  /// @param problem see [ChecksumRow]
  record Finding(RangeSet damaged, @Nullable String problem) {
    static final Finding NONE = new Finding(RangeSet.NONE, null);

    boolean isClean() {
      return damaged.isEmpty() && problem == null;
    }
  }

  /// Verifies a layer that has checksums. Empty if it no longer exists.
  ///
  /// @param within [RangeSet#ALL], or blocks whose damage is added to what is recorded
  /// @throws ImageInUseException if a suspicion cannot be confirmed during a merge
  Optional<Finding> verify(PoolDirectory poolDir, UUID id, RangeSet within, Pace pace)
      throws IOException {
    long began = context.now();
    Family family = familyOf(id);
    LayerRow layer = family.layer(id);
    if (layer == null) {
      return Optional.empty();
    }
    FileStamps.Stamp stamp = new FileStamps(context, poolDir).actual(id);
    Pass whole = within.equals(RangeSet.ALL) ? new Pass(began, stamp) : null;
    Finding found;
    try (LayerReader reader = new LayerReader(poolDir, family, LockMode.NONE)) {
      if (within.equals(RangeSet.ALL)) {
        dropCache(poolDir.file(layer));
      }
      found = inspect(poolDir, family, layer, reader, within, pace);
    } catch (ChecksumFiles.Invalid _) {
      // They may just have been combined.
      found = new Finding(within, null);
    }
    if (found.isClean()) {
      record(poolDir, layer, found, false, whole);
      return Optional.of(found);
    }
    RangeSet suspects = found.problem == null ? found.damaged : within;
    return locked(
        poolDir,
        id,
        (now, row, reader) -> {
          Finding confirmed = inspect(poolDir, now, row, reader, suspects, pace);
          record(
              poolDir,
              row,
              confirmed,
              new OutsideChanges(context, poolDir).explains(row, reader, confirmed),
              whole);
          return confirmed;
        });
  }

  /// A cached copy would hide what the device returns.
  private static void dropCache(Path file) throws IOException {
    try (FileStorage storage = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.NONE)) {
      storage.dropCache();
    } catch (NoSuchFileException _) {
      // The inspection reports it.
    }
  }

  Family familyOf(UUID layer) {
    return context.read(tx ->
        tx.layer(layer).map(row -> Family.read(tx, row.family())).orElse(Family.of(List.of())));
  }

  interface Locked<T> {
    T run(Family family, LayerRow layer, LayerReader reader) throws IOException;
  }

  /// Runs work while no merge, compaction or writer can change a layer. Readers are not hindered.
  /// Empty if the layer no longer exists.
  <T> Optional<T> locked(PoolDirectory poolDir, UUID id, Locked<T> work) throws IOException {
    LayerRow before = context.read(tx -> tx.layer(id)).orElse(null);
    if (before == null) {
      return Optional.empty();
    }
    try (Claim claim = claim(poolDir, before)) {
      return claim == null
          ? Optional.empty()
          : Optional.of(work.run(claim.family, Layers.require(claim.family, id), claim.reader));
    }
  }

  /// @param file null if it is missing
  private record Claim(Family family, @Nullable FileStorage file, LayerReader reader)
      implements Closeable {
    @Override
    public void close() throws IOException {
      try (file) {
        reader.close();
      }
    }
  }

  private @Nullable Claim claim(PoolDirectory poolDir, LayerRow layer) throws IOException {
    try (PoolLocks.Held _ = context.locks().shared(poolDir, layer.family())) {
      Family family = familyOf(layer.id());
      LayerRow now = family.layer(layer.id());
      if (now == null) {
        return null;
      }
      if (!now.family().equals(layer.family())
          || !context.read(tx -> tx.intents(now.pool(), now.family())).isEmpty()) {
        throw new BusyException(
            ProblemCode.BUSY,
            "an operation on its disk is incomplete",
            "Complete it: varve doctor %s --fix.".formatted(poolDir.row().name()));
      }
      Path file = poolDir.file(now);
      Claim claim =
          new Claim(
              family,
              Files.exists(file)
                  ? FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FILLER)
                  : null,
              new LayerReader(poolDir, family, LockMode.SHARED_READER));
      for (LayerRow each : family.chain(now.id())) {
        try {
          claim.reader.layer(each);
        } catch (IOException e) {
          if (!LayerReader.isDamage(e)) {
            claim.close();
            throw e;
          }
        }
      }
      return claim;
    }
  }

  /// Checks the qcow2 metadata too if `within` is [RangeSet#ALL].
  ///
  /// @throws ChecksumFiles.Invalid if it needs the damaged checksums of a backing layer
  Finding inspect(
      PoolDirectory poolDir,
      Family family,
      LayerRow layer,
      LayerReader reader,
      RangeSet within,
      Pace pace)
      throws IOException {
    ChecksumFiles files = new ChecksumFiles(poolDir);
    try {
      files.own(layer);
    } catch (ChecksumFiles.Invalid e) {
      return new Finding(RangeSet.NONE, e.getMessage());
    }
    long size = files.load(layer.id()).header().size();
    String problem = within.equals(RangeSet.ALL) ? metadata(reader, layer, size) : null;
    BlockScan scan = new BlockScan(reader, files, layer, pace);
    RangeSet mismatches = scan.mismatches(scan.scope().within(within));
    return new Finding(reached(poolDir, family, layer, mismatches), problem);
  }

  /// The blocks that something reads, among these mismatches.
  RangeSet reached(PoolDirectory poolDir, Family family, LayerRow layer, RangeSet mismatches)
      throws IOException {
    if (mismatches.isEmpty() || layer.role() != NodeRole.RETIRED) {
      return mismatches;
    }
    boolean altered =
        context.read(tx -> ChecksumRow.of(tx, layer)).map(ChecksumRow::altered).orElse(true);
    return DamageReach.blocks(DamageReach.of(poolDir, family, layer, mismatches, altered).values());
  }

  /// Leaked clusters are no damage.
  static @Nullable String metadata(LayerReader reader, LayerRow row, long size) throws IOException {
    try {
      Qcow2Layer layer = reader.layer(row);
      VarveIdentity own = layer.identity().orElse(null);
      if (own == null || !own.layerId().equals(row.id())) {
        return "its header lacks the layer's identity";
      }
      UUID parent = row.parent();
      Optional<BackingReference> backing =
          Optional.ofNullable(parent).map(id -> Overlays.reference(PoolDirectory.fileName(id)));
      if (!layer.backing().equals(backing)) {
        return "its header names another backing file";
      }
      if (layer.size() != size && row.role() != NodeRole.RETIRED) {
        return "its header has the size %d instead of %d".formatted(layer.size(), size);
      }
      CheckReport report = Qcow2Check.check(layer.storage(), CheckProgress.NONE);
      return report.sound()
          ? null
          : "its qcow2 metadata has "
              + Count.of(report.corruptions() + report.checkErrors(), "error");
    } catch (NoSuchFileException _) {
      return "the file is missing";
    } catch (IOException e) {
      LayerReader.requireDamage(e);
      return "it cannot be read: " + e.getMessage();
    }
  }

  /// Adds what was found in a part of a layer to its recorded damage.
  void add(PoolDirectory poolDir, LayerRow layer, LayerReader reader, Finding found)
      throws IOException {
    record(
        poolDir,
        layer,
        found,
        new OutsideChanges(context, poolDir).explains(layer, reader, found),
        null);
  }

  /// The start of a verification of a whole layer.
  private record Pass(long millis, FileStamps.Stamp stamp) {}

  /// @param whole null if only a part was verified
  private void record(
      PoolDirectory poolDir,
      LayerRow layer,
      Finding found,
      boolean modified,
      @Nullable Pass whole) {
    context.write(tx -> {
      ChecksumRow row = ChecksumRow.of(tx, layer).orElse(null);
      if (row == null) {
        return;
      }
      if (whole == null) {
        row =
            row.withDamage(
                row.damaged().plus(found.damaged),
                found.problem == null ? row.problem() : found.problem);
      } else {
        row = row.withDamage(found.damaged, found.problem).withVerified(whole.millis);
        new FileStamps(context, poolDir).put(tx, whole.stamp);
      }
      ChecksumRow.ROWS.in(tx, layer.pool()).put(modified ? row.asModified() : row);
    });
  }
}
