// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain;

import io.varve.image.chain.map.MapEntry;
import io.varve.image.chain.map.MapPage;
import io.varve.image.chain.map.PageSource;
import io.varve.image.chain.map.Stretch;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// The pages of one chain's map: in memory, kept elsewhere, or made from the layers when they are
/// first needed.
///
/// **Threads.** Any. A page that is in memory is found without a lock; one thread makes a page, and
/// others that need it wait.
final class PathMap {
  private static final int STRIPES = 64;
  private static final int ASKED_BITS = 1 << 14;

  /// Reads of a page that ask a layer before the page takes that layer's entries in.
  private static final int ASKS = 4;

  private final int unitBits;
  private final int least;
  private final long cacheBytes;
  private final PageSource source;
  private final PageCache cache;
  private final Object[] making = new Object[STRIPES];

  /// A bit for each page that was looked for in the source.
  private final long[] asked = new long[ASKED_BITS / Long.SIZE];

  /// @param unitBits log2 of the bytes of a unit
  /// @param least number of frozen layers from which on the map is used
  PathMap(int unitBits, int least, long cacheBytes, PageSource source) {
    this.unitBits = unitBits;
    this.least = least;
    this.cacheBytes = cacheBytes;
    this.source = source;
    this.cache = new PageCache(cacheBytes);
    for (int i = 0; i < STRIPES; i++) {
      making[i] = new Object();
    }
  }

  /// An empty map of the same kind, for a part of the layers.
  PathMap alone() {
    return new PathMap(unitBits, least, cacheBytes / 4, PageSource.NONE);
  }

  PageSource source() {
    return source;
  }

  /// True if the map is of use: asking one or two layers costs no more, and what may change is not
  /// kept.
  boolean serves(FrozenPath path) {
    return path.length() >= least && !path.changing();
  }

  /// What the map says at a guest offset; null if it knows of a later state than `path`, which the
  /// caller then reads anew.
  ///
  /// @param most where to stop looking
  @Nullable Stretch at(FrozenPath path, long position, long most) throws IOException {
    long index = position >>> (unitBits + MapPage.UNIT_COUNT_BITS);
    MapPage page = cache.get(index);
    if (page == null || page.epoch() != path.epoch()) {
      page = load(path, index, (int) (position >>> unitBits) & (MapPage.UNITS - 1));
      if (page.epoch() != path.epoch()) {
        return null;
      }
    }
    return Stretch.at(page, unitBits, position, most);
  }

  /// Like [#at], but returns null if the page has to be loaded, or [#askedLayer] has to be called.
  @Nullable Stretch cachedAt(FrozenPath path, long position, long most) {
    MapPage page = cache.get(position >>> (unitBits + MapPage.UNIT_COUNT_BITS));
    if (page == null || page.epoch() != path.epoch()) {
      return null;
    }
    Stretch stretch = Stretch.at(page, unitBits, position, most);
    return MapEntry.kind(stretch.entry()) == MapEntry.ASK && page.isCounting(ASKS) ? null : stretch;
  }

  private MapPage load(FrozenPath path, long index, int unit) throws IOException {
    synchronized (making[Long.hashCode(index) & (STRIPES - 1)]) {
      MapPage known = cache.get(index);
      if (known != null && known.epoch() >= path.epoch()) {
        return known;
      }
      if (known == null || !path.canUse(known)) {
        known = path.sourceUsable() ? kept(index, unit) : null;
        known = known != null && path.canUse(known) ? known : null;
      }
      MapPage made = path.make(index, unitBits, known).compact(unitBits);
      if (made.lasting()) {
        cache.put(made);
      }
      return made;
    }
  }

  /// Notes that a read had to ask a layer at this guest offset. A side file has no entries for the
  /// root and for merged layers, and their share of the metadata cache is small. So a page that is
  /// read often takes their entries in.
  void askedLayer(FrozenPath path, long position) throws IOException {
    long index = position >>> (unitBits + MapPage.UNIT_COUNT_BITS);
    MapPage page = cache.get(index);
    if (page == null || page.epoch() != path.epoch() || !page.countAsk(ASKS)) {
      return;
    }
    synchronized (making[Long.hashCode(index) & (STRIPES - 1)]) {
      if (cache.get(index) == page) {
        MapPage exact = path.withoutAsks(page, unitBits).compact(unitBits);
        exact.stopCounting();
        if (exact.lasting()) {
          cache.put(exact);
        }
      }
    }
  }

  /// What a side file has of a page; when it is first asked for, of that unit alone. So the first
  /// read of a disk waits for few reads of the side file, and a page that is of use gets whole.
  private @Nullable MapPage kept(long index, int unit) throws IOException {
    int bit = Long.hashCode(index) & (ASKED_BITS - 1);
    // Threads may lose each other's bits, and two pages may share one: neither does harm.
    boolean again = (asked[bit >>> 6] & 1L << bit) != 0;
    asked[bit >>> 6] |= 1L << bit;
    return again ? source.load(index) : source.loadFor(index, unit);
  }

  /// Most bytes of pages in memory.
  long bound() {
    return cacheBytes;
  }
}
