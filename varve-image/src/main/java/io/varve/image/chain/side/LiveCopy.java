// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.side;

import io.varve.image.chain.map.MapEntry;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/// Compacts a chain index into a new one, without opening any layer. It copies the records of
/// existing layers and, once each, the blocks that their trees reach. Slots are renumbered with
/// parents before children, and references to a merged layer are redirected to its successor.
///
/// **Threads.** One.
final class LiveCopy {
  private static final int NONE = -1;

  private final SlotTable slots;
  private final SideFiles to;
  private final BlockFile blocks;
  private final TreeReader reader;
  private final int[] numbers;
  private final long[] copies;

  /// The records in their new order. Includes merged layers that are the top of a tree, because
  /// their size is still needed.
  private final List<LayerRecord> kept = new ArrayList<>();

  /// @param to new and empty, with the same unit
  LiveCopy(SideFiles from, SideFiles to) {
    this.slots = from.slots();
    this.to = to;
    this.blocks = from.blocks();
    this.reader = new TreeReader(blocks, from.unitBits());
    this.numbers = new int[slots.size()];
    this.copies = new long[(int) blocks.end()];
    Arrays.fill(numbers, NONE);
  }

  /// @throws SideFileDamage if the old index is damaged
  void run() throws IOException {
    for (int slot = 0; slot < slots.size(); slot++) {
      if (slots.live(slot)) {
        number(slot);
      }
    }
    List<LayerRecord> records = new ArrayList<>();
    List<LayerRecord> moves = new ArrayList<>();
    for (LayerRecord each : kept) {
      int number = records.size();
      if (slots.live(each.slot())) {
        records.add(copy(each, number));
      } else {
        records.add(each.as(number, NONE, NONE, 0, 0));
        moves.add(LayerRecord.moved(number, numberOf(slots.resolve(each.slot()))));
      }
    }
    records.addAll(moves);
    to.append(records);
  }

  /// Numbers a layer and its unnumbered ancestors. Skips a chain that reaches no root, because its
  /// records are unusable.
  private void number(int slot) {
    List<LayerRecord> path = new ArrayList<>();
    for (int at = slot; numbers[at] == NONE; ) {
      LayerRecord record = slots.layer(at);
      path.addFirst(record);
      if (record.other() < 0) {
        break;
      }
      at = slots.resolve(record.other());
      if (at < 0 || path.size() > slots.size()) {
        return;
      }
    }
    for (LayerRecord each : path) {
      int top = each.treeTop();
      if (top >= 0 && !slots.live(top) && numbers[top] == NONE) {
        keep(slots.layer(top));
      }
      keep(each);
    }
  }

  private void keep(LayerRecord record) {
    numbers[record.slot()] = kept.size();
    kept.add(record);
  }

  private int numberOf(int slot) throws SideFileDamage {
    int number = slot < 0 || slot >= numbers.length ? NONE : numbers[slot];
    if (number == NONE) {
      throw new SideFileDamage("a tree names slot " + slot + ", which is not there");
    }
    return number;
  }

  private LayerRecord copy(LayerRecord record, int number) throws IOException {
    int parent = record.other() < 0 ? NONE : numberOf(slots.resolve(record.other()));
    if (!record.hasTree()) {
      return record.as(number, parent, NONE, 0, 0);
    }
    long root = copy(record.root(), record.height());
    return record.as(number, parent, numberOf(record.treeTop()), record.height(), root);
  }

  /// @param level of the word
  private long copy(long word, int level) throws IOException {
    int kind = SideWord.kind(word);
    if (kind == MapEntry.NONE) {
      return word;
    }
    if (!SideWord.isReference(word)) {
      int slot = MapEntry.slot(word);
      return slots.live(slot)
          ? MapEntry.withSlot(word, numberOf(slot))
          : MapEntry.of(MapEntry.ASK, numberOf(slots.resolve(slot)));
    }
    int block = (int) SideWord.block(word);
    if (block >= copies.length) {
      throw new SideFileDamage("block " + block + " is outside");
    }
    if (copies[block] == 0) {
      copies[block] = kind == SideWord.NODE ? node(word, level - 1) : runs(word);
    }
    return copies[block];
  }

  private long node(long word, int level) throws IOException {
    if (level < 0) {
      throw new SideFileDamage("a node beneath the leaves");
    }
    long[] words = reader.node(word, level);
    for (int i = 0; i < words.length; i++) {
      words[i] = copy(words[i], level);
    }
    return SideWord.uniform(words, TreeReader.spanUnits(level) << reader.unitBits())
        ? words[0]
        : to.blocks().append(words);
  }

  private long runs(long word) throws IOException {
    ByteBuffer block = blocks.readBlock(word);
    int count = PageCodec.runCount(block, word);
    for (int run = 0; run < count; run++) {
      long entry = PageCodec.entry(block, run);
      if (SideWord.isReference(entry)) {
        throw new SideFileDamage("run %d in block %d".formatted(run, SideWord.block(word)));
      }
      PageCodec.putEntry(block, run, copy(entry, 0));
    }
    return to.blocks().append(SideWord.RUNS, block);
  }
}
