// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.side;

import java.io.Closeable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// Maintains the chain index of a family. The caller holds the family lock exclusively; readers may
/// run concurrently.
///
/// Nothing is flushed: checksums and file bindings detect what a crash leaves torn or stale.
/// Callers may also continue after an exception, because readers detect a missed update in the same
/// way.
///
/// **Threads.** One.
public final class FamilyMapWriter implements Closeable {
  /// The number of unindexed layers tolerated above a tree before a new one is built.
  static final int LAG = 4;

  /// The minimum number of dead records for a compaction.
  private static final int WORN_RECORDS = 512;

  private final FamilyMap family;
  private final Supplier<UUID> ids;
  private final LayerFolder folder;
  private @Nullable SideFiles files;

  private FamilyMapWriter(FamilyMap family, Supplier<UUID> ids, LayerFolder folder) {
    this.family = family;
    this.ids = ids;
    this.folder = folder;
  }

  /// Opens the existing index, if any. Files are created only when the first layer is indexed.
  ///
  /// @param ids generates unique IDs
  public static FamilyMapWriter open(FamilyMap family, Supplier<UUID> ids) throws IOException {
    LayerFolder folder = LayerFolder.open(family.layers());
    FamilyMapWriter writer = new FamilyMapWriter(family, ids, folder);
    try {
      writer.files = SideFiles.open(family);
      return writer;
    } catch (SideFileDamage _) {
      writer.drop();
      return writer;
    } catch (IOException | RuntimeException e) {
      folder.close();
      throw e;
    }
  }

  /// True if the index is valid for a chain, and covers all but a few of its layers.
  public boolean covers(UUID newest) throws IOException {
    SideFiles at = files;
    LayerRecord record = at == null ? null : usable(at.slots(), newest);
    return at != null && record != null && lag(at.slots(), record) <= LAG;
  }

  /// Indexes a frozen layer and its backing chain, as far as they are missing: one layer after a
  /// snapshot, or all after the index was lost.
  ///
  /// @param mostPages the maximum number of 512-unit pages to build. A layer that needs more gets
  ///   only a record, and is indexed later, once [#covers] returns false
  public void keep(UUID newest, long mostPages) throws IOException {
    keep(newest, mostPages, this::usable);
  }

  /// Like [#keep], for a newly frozen layer whose parent is indexed; otherwise does nothing. It
  /// does not validate deeper layers, so its cost is independent of the depth. That is safe,
  /// because readers validate every record when they open the chain.
  public void add(UUID newest, @Nullable UUID parent, long mostPages) throws IOException {
    if (parent != null) {
      SlotTable slots = slots();
      LayerRecord beneath = slots == null ? null : unchangedRecord(slots, parent);
      if (slots == null || beneath == null || lag(slots, beneath) > LAG) {
        return;
      }
    }
    keep(newest, mostPages, this::unchangedRecord);
  }

  private void keep(UUID newest, long mostPages, Known known) throws IOException {
    try {
      new ChainIndexer(this, folder, mostPages, known).keep(newest);
    } catch (SideFileDamage _) {
      drop();
      new ChainIndexer(this, folder, mostPages, known).keep(newest);
    }
  }

  /// Finds a valid record on which newer layers can build.
  @FunctionalInterface
  interface Known {
    @Nullable LayerRecord record(SlotTable slots, UUID layer) throws IOException;
  }

  /// Returns the index files, creating them if necessary.
  SideFiles files(int unitBits) throws IOException {
    SideFiles at = files;
    if (at == null) {
      at = SideFiles.create(family, ids.get(), unitBits);
      files = at;
    }
    return at;
  }

  @Nullable SlotTable slots() {
    SideFiles at = files;
    return at == null ? null : at.slots();
  }

  /// Returns a layer's record if its whole chain is unchanged, otherwise null.
  private @Nullable LayerRecord usable(SlotTable slots, UUID layer) throws IOException {
    LayerRecord record = slots.find(layer);
    List<LayerRecord> chain = record == null ? null : slots.chain(record);
    if (chain == null) {
      return null;
    }
    for (LayerRecord each : chain) {
      if (!folder.fits(each)) {
        return null;
      }
    }
    return record;
  }

  /// Returns a layer's record if its own file is unchanged, otherwise null.
  private @Nullable LayerRecord unchangedRecord(SlotTable slots, UUID layer) throws IOException {
    LayerRecord record = slots.find(layer);
    return record != null && slots.chain(record) != null && folder.fits(record) ? record : null;
  }

  /// The number of layers in a record's chain that its tree does not cover.
  static int lag(SlotTable slots, LayerRecord record) {
    List<LayerRecord> chain = slots.chain(record);
    int top = slots.resolve(record.treeTop());
    for (int i = 0; chain != null && i < chain.size(); i++) {
      if (chain.get(i).slot() == top) {
        return slots.live(record.treeTop()) ? i : i + 1;
      }
    }
    return Integer.MAX_VALUE;
  }

  /// True if a layer is indexed and its file matches the record. Call it before a modification that
  /// will be reported with [#changed] or [#merged].
  public boolean knows(UUID layer) throws IOException {
    SlotTable slots = slots();
    LayerRecord record = slots == null ? null : slots.find(layer);
    folder.statAgain(layer);
    return record != null && folder.fits(record);
  }

  /// Updates a layer's record after a change that does not affect guest data, such as to its header
  /// or permissions.
  public void changed(UUID layer) throws IOException {
    SideFiles at = files;
    LayerRecord record = at == null ? null : at.slots().find(layer);
    if (at != null && record != null) {
      at.append(List.of(record.withBinding(OpenedLayer.bind(folder, layer))));
    }
  }

  /// Records a merge of adjacent layers. Their visible data is now in the top layer, whose file may
  /// have been replaced. No tree entry is rewritten; those that name a merged layer now cause a
  /// lookup in that file.
  ///
  /// Call it only if [#knows] was true for all of them when the merge began, and no other process
  /// could write to them since. Otherwise call [#gone].
  ///
  /// @param below the layers that were merged away, newest first
  /// @param top the layer that they were merged into
  public void merged(List<UUID> below, UUID top) throws IOException {
    SideFiles at = files;
    if (at == null) {
      return;
    }
    SlotTable slots = at.slots();
    LayerRecord merged = slots.find(top);
    List<LayerRecord> records = new ArrayList<>();
    LayerRecord above = merged;
    for (UUID layer : below) {
      LayerRecord next = slots.find(layer);
      if (above == null || next == null || slots.resolve(above.other()) != next.slot()) {
        forget(below, top);
        return;
      }
      records.add(LayerRecord.moved(next.slot(), slots.size()));
      above = next;
    }
    if (merged == null || above == null) {
      forget(below, top);
      return;
    }
    records.add(0, LayerRecord.moved(merged.slot(), slots.size()));
    FileBinding binding = OpenedLayer.bind(folder, top);
    records.add(0, merged.inSlot(slots.size(), above.other()).withBinding(binding));
    at.append(records);
  }

  private void forget(List<UUID> below, UUID top) throws IOException {
    gone(top);
    for (UUID layer : below) {
      gone(layer);
    }
  }

  /// Records that a layer was deleted, or that its entries are no longer valid.
  public void gone(UUID layer) throws IOException {
    SideFiles at = files;
    LayerRecord record = at == null ? null : at.slots().find(layer);
    if (at != null && record != null) {
      at.append(List.of(LayerRecord.gone(record.slot())));
    }
  }

  /// True if no existing layer is indexed. An interrupted [#drop] may have left a file.
  public boolean obsolete() {
    SideFiles at = files;
    return at == null || at.liveRecords() == 0;
  }

  /// True if most records are obsolete, and there are enough to make [#collect] worthwhile.
  public boolean worn() {
    SideFiles at = files;
    return at != null && at.deadRecords() >= WORN_RECORDS && at.deadRecords() > at.liveRecords();
  }

  /// Compacts the index into new files. It opens no layer, and keeps all information about existing
  /// layers. Readers continue with the files that they have open.
  public void collect() throws IOException {
    SideFiles at = files;
    if (at == null) {
      return;
    }
    try {
      files = at.collected(family, ids.get());
    } catch (SideFileDamage _) {
      drop();
    }
  }

  /// Deletes the index files.
  public void drop() throws IOException {
    SideFiles at = files;
    files = null;
    if (at != null) {
      at.close();
    }
    family.stores().delete(family.recordsName());
    family.stores().sweep(family.family().toString(), "", "");
  }

  @Override
  public void close() throws IOException {
    try (folder) {
      SideFiles at = files;
      if (at != null) {
        at.close();
      }
    }
  }
}
