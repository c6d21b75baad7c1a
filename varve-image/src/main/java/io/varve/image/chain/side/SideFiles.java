// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.side;

import io.varve.image.storage.Storage;
import java.io.Closeable;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Both files of a family, open for appending.
///
/// **Threads.** One.
final class SideFiles implements Closeable {
  private final RecordLog log;
  private final BlockFile blocks;
  private long recordBytes;

  SideFiles(RecordLog log, BlockFile blocks) {
    this.log = log;
    this.blocks = blocks;
  }

  static @Nullable SideFiles open(FamilyMap family) throws IOException {
    Storage records = family.stores().open(family.recordsName(), true);
    if (records == null) {
      return null;
    }
    RecordLog log;
    try {
      log = RecordLog.open(records, family.family());
    } catch (IOException | RuntimeException e) {
      records.close();
      throw e;
    }
    Storage pages = null;
    try {
      pages = family.stores().open(family.pagesName(log.generation()), true);
      if (pages == null) {
        throw new SideFileDamage("the pages are missing");
      }
      // Compaction allocates memory for each block that the records cover.
      if (log.slots().blocks() > pages.size() / BlockFile.BLOCK) {
        throw new SideFileDamage(pages.name() + ": it is shorter than its records state");
      }
      return new SideFiles(log, BlockFile.open(pages, log.generation(), log.slots().blocks()));
    } catch (IOException | RuntimeException e) {
      if (pages != null) {
        pages.close();
      }
      log.close();
      throw e;
    }
  }

  /// Creates an empty index that replaces the family's current one.
  static SideFiles create(FamilyMap family, UUID generation, int unitBits) throws IOException {
    SideFiles files = unfinished(family, generation, unitBits);
    files.finish(family);
    return files;
  }

  /// Creates files that readers cannot see until [#finish].
  static SideFiles unfinished(FamilyMap family, UUID generation, int unitBits) throws IOException {
    SideStores stores = family.stores();
    BlockFile blocks = BlockFile.create(stores.create(family.pagesName(generation)), generation);
    try {
      Storage records = stores.create(unfinishedName(family));
      return new SideFiles(
          RecordLog.create(records, generation, family.family(), unitBits), blocks);
    } catch (IOException | RuntimeException e) {
      blocks.close();
      throw e;
    }
  }

  private static String unfinishedName(FamilyMap family) {
    return family.recordsName() + ".new";
  }

  /// Publishes these files as the family's index. Closes them if that fails.
  void finish(FamilyMap family) throws IOException {
    try {
      String records = family.recordsName();
      family.stores().rename(unfinishedName(family), records);
      family
          .stores()
          .sweep(family.family().toString(), records, family.pagesName(log.generation()));
    } catch (IOException | RuntimeException e) {
      close();
      throw e;
    }
  }

  /// Compacts into new files, publishes those, and closes these.
  SideFiles collected(FamilyMap family, UUID generation) throws IOException {
    SideFiles next = unfinished(family, generation, unitBits());
    try {
      new LiveCopy(this, next).run();
    } catch (IOException | RuntimeException e) {
      next.close();
      family.stores().delete(family.pagesName(generation));
      throw e;
    }
    next.finish(family);
    close();
    return next;
  }

  /// The number of records that are superseded, or whose layer no longer exists.
  int deadRecords() {
    return log.count() - liveRecords();
  }

  int liveRecords() {
    return slots().size() - slots().dead();
  }

  SlotTable slots() {
    return log.slots();
  }

  BlockFile blocks() {
    return blocks;
  }

  int unitBits() {
    return log.unitBits();
  }

  /// Writes the blocks appended so far, then the records, which need them all.
  void append(List<LayerRecord> records) throws IOException {
    blocks.write();
    log.append(records.stream().map(record -> record.withBlocks(blocks.end())).toList());
    recordBytes += (long) records.size() * LayerRecord.BYTES;
  }

  long writtenBytes() {
    return blocks.writtenBytes() + recordBytes;
  }

  @Override
  public void close() throws IOException {
    try (blocks) {
      log.close();
    }
  }
}
