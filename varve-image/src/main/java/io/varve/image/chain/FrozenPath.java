// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain;

import io.varve.image.Layer;
import io.varve.image.chain.map.MapEntry;
import io.varve.image.chain.map.MapPage;
import io.varve.image.chain.map.PageBuilder;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicReferenceArray;
import org.jspecify.annotations.Nullable;

/// One state of the frozen part: which layers in which order, and what became of the slots of
/// earlier states. Immutable; a snapshot or a merge makes the next one, with the next epoch.
///
/// A place counts from the newest layer, 0; a slot number is for good. For each slot number there
/// is
///
/// - `asks`: the place from which to ask for what this slot held: its own; of a layer that was
///   merged, that of the layer which has its content now;
/// - `covers`: a page whose newest slot is this one knows the layers from this place on down.
///
/// A layer that took another's content gets a new slot: what the map says of the old one is asked
/// anew, page by page, when it is next used. A merge may copy more than the other held (whole
/// clusters), so pages older than the merge have the merged layer laid over what lies beneath it.
final class FrozenPath {
  private final List<Place> newestFirst;
  private final int[] asks;
  private final int[] covers;
  private final int epoch;
  private final int oldestUsable;
  private final int firstDepth;
  private final boolean changing;

  /// What [#data] returned, by slot number. The way through a slot misses the processor's cache
  /// more often where a thousand layers are read.
  private volatile @Nullable AtomicReferenceArray<@Nullable Storage> files;

  /// @param number of the slot
  /// @param mergedAt epoch from which on the layer has what others held, 0 if it never took any
  private record Place(LayerSlot slot, int number, int mergedAt) {}

  private FrozenPath(
      List<Place> newestFirst,
      int[] asks,
      int[] covers,
      int epoch,
      int oldestUsable,
      int firstDepth) {
    this.newestFirst = newestFirst;
    this.asks = asks;
    this.covers = covers;
    this.epoch = epoch;
    this.oldestUsable = oldestUsable;
    this.firstDepth = firstDepth;
    this.changing = newestFirst.stream().anyMatch(place -> place.slot().changing());
    this.files = new AtomicReferenceArray<>(asks.length);
  }

  /// Slots numbered from the root up.
  static FrozenPath of(List<LayerSlot> newestFirst) {
    return of(newestFirst, 1, 0, 1);
  }

  private static FrozenPath of(
      List<LayerSlot> newestFirst, int epoch, int oldestUsable, int firstDepth) {
    int count = newestFirst.size();
    if (count >= MapEntry.MAX_SLOTS) {
      throw new IllegalArgumentException("a chain of " + count + " layers");
    }
    List<Place> places = new ArrayList<>(count);
    int[] asks = new int[count];
    for (int number = count - 1; number >= 0; number--) {
      asks[number] = places.size();
      places.add(new Place(newestFirst.get(places.size()), number, 0));
    }
    return new FrozenPath(places, asks, asks, epoch, oldestUsable, firstDepth);
  }

  int length() {
    return newestFirst.size();
  }

  int epoch() {
    return epoch;
  }

  /// Depth in the chain of the layer at place 0.
  int firstDepth() {
    return firstDepth;
  }

  /// The same layers at another depth in the chain.
  FrozenPath at(int depth) {
    return new FrozenPath(newestFirst, asks, covers, epoch, oldestUsable, depth);
  }

  /// True if a program may be changing one of the layers.
  boolean changing() {
    return changing;
  }

  LayerSlot slot(int place) {
    return newestFirst.get(place).slot();
  }

  List<LayerSlot> slots() {
    return newestFirst.stream().map(Place::slot).toList();
  }

  /// Place of the layer to ask for what the slot with this number held.
  int place(int number) {
    return asks[number];
  }

  /// See [LayerSlot#data()], for the slot with this number.
  @Nullable Storage data(int number) throws IOException {
    Storage file = openData(number);
    return file != null ? file : slot(asks[number]).data();
  }

  /// Like [#data], but returns null if the layer is closed.
  @Nullable Storage openData(int number) {
    AtomicReferenceArray<@Nullable Storage> known = files;
    Storage file = known == null ? null : known.getAcquire(number);
    if (file == null) {
      Layer layer = slot(asks[number]).layerIfOpen();
      file = layer == null ? null : layer.mappedStorage();
      if (known != null) {
        known.setRelease(number, file);
      }
    }
    return file;
  }

  /// A layer was closed. From now on each read goes through its slot, which notes the use.
  void forgetFiles() {
    files = null;
  }

  /// What the layers from a place on down are by themselves.
  FrozenPath from(int place) {
    return of(slots().subList(place, length()));
  }

  /// The same layers, none of whose pages is of use any more: a file has changed.
  FrozenPath forgotten() {
    return of(slots(), epoch + 1, epoch + 1, firstDepth);
  }

  /// With a layer on top that freezes now.
  FrozenPath with(LayerSlot newest) {
    return spliced(0, 0, newest);
  }

  /// Without `count` neighbours, of which the newest lies at `place`.
  ///
  /// @param added takes their place and holds what they held; null where the active layer does
  FrozenPath spliced(int place, int count, @Nullable LayerSlot added) {
    List<Place> next = new ArrayList<>(newestFirst);
    next.subList(place, place + count).clear();
    int number = asks.length;
    if (added != null) {
      next.add(place, new Place(added, number, count == 0 ? 0 : epoch + 1));
      if (number + 1 >= MapEntry.MAX_SLOTS) {
        return of(next.stream().map(Place::slot).toList(), epoch + 1, epoch + 1, firstDepth);
      }
    }
    int gain = added == null ? 0 : 1;
    int[] nextAsks = Arrays.copyOf(asks, number + gain);
    int[] nextCovers = Arrays.copyOf(covers, number + gain);
    for (int i = 0; i < number; i++) {
      nextAsks[i] = moved(asks[i], place, count, gain, 0);
      // Pages that end below the newest of those that merged do not know what came from it.
      nextCovers[i] = moved(covers[i], place, count, gain, gain);
    }
    if (added != null) {
      nextAsks[number] = place;
      nextCovers[number] = place;
    }
    return new FrozenPath(next, nextAsks, nextCovers, epoch + 1, oldestUsable, firstDepth);
  }

  /// Where a place lies after `count` of them, from `first` on, became `left`.
  ///
  /// @param inner how far behind `first` those lie that were behind it among them
  private static int moved(int place, int first, int count, int left, int inner) {
    if (place >= first + count) {
      return place - count + left;
    }
    return place <= first ? place : first + inner;
  }

  /// True if a page that was made for another state of this chain is a beginning for this one.
  boolean canUse(MapPage page) {
    return page.epoch() >= oldestUsable && page.top() < covers.length;
  }

  /// True if pages that were kept still speak of these layers.
  boolean sourceUsable() {
    return oldestUsable == 0;
  }

  /// The page with this number for this state.
  ///
  /// @param known made for an earlier state, or kept elsewhere; null: all layers are asked
  MapPage make(long index, int unitBits, @Nullable MapPage known) throws IOException {
    int top = newestFirst.getFirst().number();
    int covered = known == null ? length() : covers[known.top()];
    boolean merged =
        known != null && newestFirst.stream().anyMatch(place -> place.mergedAt() > known.epoch());
    if (known != null && covered == 0 && !merged && !mentionsGone(known)) {
      return known.at(epoch, top);
    }
    PageBuilder builder = new PageBuilder(index, unitBits, top);
    for (int place = 0; place < covered && !builder.full(); place++) {
      lay(builder, place, builder.start(), builder.end());
    }
    if (known != null) {
      builder.layPage(
          known, (_, from, to, entry) -> inherit(known, merged, builder, from, to, entry));
    }
    return builder.build(epoch);
  }

  /// A page of this state, with what each layer holds in place of the ASK entries that name it.
  MapPage withoutAsks(MapPage page, int unitBits) throws IOException {
    PageBuilder builder = new PageBuilder(page.index(), unitBits, page.top());
    builder.layPage(
        page,
        (_, from, to, entry) ->
            MapEntry.kind(entry) == MapEntry.ASK && layAsked(builder, entry, from, to));
    return builder.build(epoch);
  }

  /// True if no layer holds what is left open. A layer that cannot be opened stays asked: only the
  /// reads that need it fail.
  private boolean layAsked(PageBuilder builder, long entry, long from, long to) throws IOException {
    int place = asks[MapEntry.slot(entry)];
    try {
      lay(builder, place, from, to);
    } catch (ClosedChannelException | LayerChangedException e) {
      throw e;
    } catch (IOException _) {
      return false;
    }
    return place == length() - 1;
  }

  private boolean alive(int number) {
    int place = asks[number];
    return place < length() && newestFirst.get(place).number() == number;
  }

  private boolean mentionsGone(MapPage page) {
    for (int unit = 0; unit < MapPage.UNITS; unit++) {
      if (gone(page.entry(unit))) {
        return true;
      }
    }
    // Words that are no entries may look like one of a slot that is gone: the page is then made
    // anew for nothing.
    for (int i = 0; i < page.runWords(); i++) {
      if (gone(page.runWord(i))) {
        return true;
      }
    }
    return false;
  }

  private boolean gone(long entry) {
    int kind = MapEntry.kind(entry);
    int slot = MapEntry.slot(entry);
    return kind != MapEntry.NONE && kind != MapEntry.MIXED && (slot >= asks.length || !alive(slot));
  }

  private boolean inherit(
      MapPage known, boolean merged, PageBuilder builder, long from, long to, long entry)
      throws IOException {
    boolean gone = gone(entry);
    boolean nobody = MapEntry.kind(entry) == MapEntry.NONE;
    int place = nobody ? length() : asks[MapEntry.slot(entry)];
    for (int above = 0; merged && above < place; above++) {
      if (newestFirst.get(above).mergedAt() > known.epoch()) {
        lay(builder, above, from, to);
      }
    }
    for (; gone && place < length() && builder.nextOpen(from) < to; place++) {
      lay(builder, place, from, to);
    }
    return gone;
  }

  private void lay(PageBuilder builder, int place, long from, long to) throws IOException {
    for (int attempt = 0; ; attempt++) {
      try {
        builder.lay(slot(place).layer(), newestFirst.get(place).number(), from, to);
        return;
      } catch (ClosedChannelException e) {
        // Closed to make room for another, unless the slot has left the chain.
        if (attempt == LayersBelow.TRIES) {
          throw e;
        }
      }
    }
  }
}
