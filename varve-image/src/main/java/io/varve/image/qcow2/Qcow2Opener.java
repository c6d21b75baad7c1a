// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.ffi.SystemCallException;
import io.varve.image.CorruptImageException;
import io.varve.image.ImageException;
import io.varve.image.ReadOnlyImageException;
import io.varve.image.qcow2.alloc.ClusterAllocator;
import io.varve.image.qcow2.alloc.CountParts;
import io.varve.image.qcow2.alloc.DroppedClusters;
import io.varve.image.qcow2.alloc.FreshClusters;
import io.varve.image.qcow2.alloc.Refcounts;
import io.varve.image.qcow2.bitmap.internal.BitmapStore;
import io.varve.image.qcow2.crypto.Luks;
import io.varve.image.qcow2.crypto.LuksInfo;
import io.varve.image.qcow2.format.FeatureBits;
import io.varve.image.qcow2.format.Geometry;
import io.varve.image.qcow2.format.Header;
import io.varve.image.qcow2.format.HeaderArea;
import io.varve.image.qcow2.format.HeaderExtension;
import io.varve.image.qcow2.format.LuksExtension;
import io.varve.image.qcow2.format.Qcow2FormatException;
import io.varve.image.qcow2.format.SnapshotTable;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.qcow2.io.DataArea;
import io.varve.image.qcow2.io.ImageParts;
import io.varve.image.qcow2.io.WriteProtocol;
import io.varve.image.qcow2.io.WriteRules;
import io.varve.image.qcow2.metadata.ClusterSet;
import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.qcow2.metadata.FlushOrder;
import io.varve.image.qcow2.metadata.HeaderFields;
import io.varve.image.qcow2.metadata.ImageDamage;
import io.varve.image.qcow2.metadata.MetadataCache;
import io.varve.image.qcow2.metadata.OverlapCheck;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Reads an image's metadata and assembles the components of a layer.
final class Qcow2Opener {
  private Qcow2Opener() {}

  static HeaderArea header(Storage storage, Qcow2Options options) throws IOException {
    return options.forCheck() ? HeaderFile.readForCheck(storage) : HeaderFile.read(storage);
  }

  /// The header, after what a writable open has to do first: refuse a corrupt image, repair a dirty
  /// one, and clear the autoclear bits of what Varve does not maintain (spec: "Header", bytes
  /// 72-95).
  static HeaderArea prepare(Storage storage, HeaderArea found, Qcow2Options options)
      throws IOException {
    HeaderArea area = found;
    boolean stale = warnOfStaleBitmaps(area, options.notices());
    if (!options.writable()) {
      if (options.forCheck() && !storage.readOnly()) {
        clearUnsupportedAutoclear(storage, area);
      }
      return area;
    }
    if (area.header().corrupt()) {
      throw ImageException.inWords(
          "qcow2: Image is corrupt; cannot be opened read/write",
          new ReadOnlyImageException(
              storage.name()
                  + ": header at 72: the image is marked corrupt and cannot be opened read/write;"
                  + " run a check with repair first"));
    }
    if (options.withData()) {
      // Check this first, so that an image that will be refused is not modified.
      DataAreas.requireDataFileIfRaw(storage, area);
    }
    if (area.header().dirty()) {
      UncleanImage.repair(storage, options);
      area = HeaderFile.read(storage);
    }
    if (!options.sealKept() && (area.header().autoclear() & FeatureBits.SEAL) != 0) {
      area = HeaderFile.change(storage, HeaderArea::unsealed);
    }
    HeaderArea kept = options.writeRules().qemuLayout() ? area.asQemuKeepsIt() : null;
    boolean cleared = clearUnsupportedAutoclear(storage, area);
    if (stale || cleared) {
      // The clusters of the bitmaps stay leaked: a check finds them.
      return HeaderFile.change(
          storage, old -> stale ? old.without(HeaderExtension.BITMAPS) : old, kept);
    }
    return kept == null ? area : kept;
  }

  /// Clears the autoclear bits of features that Varve does not maintain. Returns true if there were
  /// any.
  private static boolean clearUnsupportedAutoclear(Storage storage, HeaderArea area)
      throws IOException {
    Header header = area.header();
    // In an image without Varve's identity, the seal bit may mean something else.
    boolean own = area.extension(VarveIdentity.MAGIC).isPresent();
    long kept = FeatureBits.MAINTAINED_AUTOCLEAR | (own ? FeatureBits.SEAL : 0);
    if (header.version() < 3 || (header.autoclear() & ~kept) == 0) {
      return false;
    }
    HeaderFields fields = new HeaderFields(storage, header, _ -> {});
    fields.writeFeatures(header.incompatible(), header.autoclear() & kept);
    storage.flush();
    return true;
  }

  /// Warns and returns true if a program without bitmap support has written to the image.
  static boolean warnOfStaleBitmaps(HeaderArea area, Consumer<String> notices) {
    boolean stale =
        (area.header().autoclear() & FeatureBits.BITMAPS) == 0
            && area.extension(HeaderExtension.BITMAPS).isPresent();
    if (stale) {
      notices.accept(staleWarning(area.header().version()));
    }
    return stale;
  }

  private static String staleWarning(int version) {
    String what =
        version < 3
            ? "This qcow2 v2 image contains bitmaps, but they may have been modified by a program"
                + " without persistent bitmap support; so now they must all be considered"
                + " inconsistent"
            : "a program lacking bitmap support modified this file, so all bitmaps are now"
                + " considered inconsistent";
    return "warning: "
        + what
        + "\nSome clusters may be leaked, run 'qemu-img check -r' on the image file to fix.";
  }

  /// The persistent bitmaps of an image.
  static BitmapStore bitmaps(
      Storage storage, HeaderArea area, @Nullable ImageParts parts, BitmapStore.HeaderChange change)
      throws IOException {
    try {
      return BitmapStore.load(storage, area, area.header().size() & -512L, parts, change);
    } catch (Qcow2FormatException e) {
      throw FormatErrors.named(storage.name(), e);
    }
  }

  /// The L1 table that the header names.
  static EntryTable activeL1(Storage storage, Header header) throws IOException {
    try {
      return EntryTable.load(storage, header.l1Offset(), header.l1Size());
    } catch (IOException e) {
      // With a plausible offset, this is a real I/O error rather than a corrupt header.
      throw header.l1Offset() > Geometry.MAX_HOST_OFFSET
          ? unread("Could not read L1 table", "the L1 table", storage, e)
          : e;
    }
  }

  /// Fails if the L1 offset is beyond any possible file. Otherwise reads nothing.
  static void requireL1(Storage storage, Header header) throws IOException {
    if (header.l1Offset() > Geometry.MAX_HOST_OFFSET) {
      activeL1(storage, header);
    }
  }

  /// The refcount table that the header names; at most 8 MiB.
  static EntryTable refcountTable(Storage storage, Header header) throws IOException {
    int entries = (int) ((long) header.refcountTableClusters() * header.clusterSize() / Long.BYTES);
    try {
      return HollowClusters.table(storage, header.refcountTableOffset(), entries);
    } catch (IOException e) {
      throw e instanceof SystemCallException
              || header.refcountTableOffset() > Geometry.MAX_HOST_OFFSET
          ? unread("Could not initialize refcount handling", "the refcount table", storage, e)
          : e;
    }
  }

  private static IOException unread(
      String words, String table, Storage storage, IOException reason) {
    return ImageException.inWords(
        words + ": Input/output error",
        new CorruptImageException(
            storage.name() + ": " + table + " cannot be read; check the kernel log", reason));
  }

  /// Loads the snapshot table, unless the image is opened for a check.
  static SnapshotTable.Loaded snapshots(Storage storage, Header header, Qcow2Options options)
      throws IOException {
    return options.forCheck() || header.snapshotCount() == 0
        ? new SnapshotTable.Loaded(List.of(), 0, 0)
        : snapshots(storage, header);
  }

  static SnapshotTable.Loaded snapshots(Storage storage, Header header) throws IOException {
    try {
      return SnapshotTable.load(storage::read, header, Long.MAX_VALUE);
    } catch (Qcow2FormatException e) {
      throw FormatErrors.named(storage.name(), e);
    }
  }

  /// The parts of an image that is open for writing.
  static ImageParts parts(
      WriteProtocol protocol,
      Storage storage,
      DataArea data,
      Header header,
      MetadataCache cache,
      EntryTable l1,
      SnapshotTable.Loaded snapshots,
      Qcow2Options options,
      ImageDamage damage)
      throws IOException {
    Geometry geometry = header.geometry();
    FlushOrder order = protocol.order(cache);
    EntryTable table = refcountTable(storage, header);
    order.attachRefcountTable(table);
    HeaderFields fields = protocol.header(header, e -> order.breakOff("change of the header", e));
    damage.attachHeader(fields);
    MetadataClusters found = MetadataClusters.of(geometry, header, table, l1, snapshots);
    ClusterSet metadata = found.all();
    OverlapCheck overlaps =
        new OverlapCheck(
            storage,
            geometry,
            metadata,
            found.disputed(),
            options.overlapRules(),
            damage,
            fields,
            order);
    order.attachGuards(damage, overlaps);
    Refcounts refcounts = new Refcounts(storage.name(), geometry, cache, table, damage);
    CountParts counting =
        new CountParts(
            storage,
            geometry,
            cache,
            order,
            fields,
            refcounts,
            metadata,
            found.disputed(),
            overlaps,
            damage);
    ClusterAllocator allocator = protocol.allocator(counting);
    WriteRules rules = options.writeRules();
    DroppedClusters dropped = protocol.dropped(counting, allocator, rules.punched());
    boolean lazy = options.countsMayLag(header);
    order.attachLazyCounts(() -> lazy && fields.now().dirty());
    FreshClusters fresh = new FreshClusters(counting, allocator, !rules.qemuLayout());
    order.attachRelease(dropped::seal);
    order.attachAhead(fresh::committed);
    order.attachData(data::flushDataFile);
    return new ImageParts(
        storage,
        data,
        geometry,
        header.version(),
        cache,
        order,
        fields,
        refcounts,
        allocator,
        fresh,
        dropped,
        metadata,
        rules,
        lazy,
        overlaps,
        damage,
        protocol);
  }

  /// Protects the LUKS header from being overwritten. Covers only the length that it needs, because
  /// any excess that the extension claims may contain guest data.
  static void guardLuks(ImageParts parts, HeaderArea area) throws IOException {
    Storage storage = parts.storage();
    try {
      LuksExtension luks = area.luks().orElse(null);
      if (luks != null) {
        long inFile = Math.max(0, storage.size() - luks.offset());
        LuksInfo info = Luks.read(storage, luks.offset(), luks.length()).info();
        long most = Math.min(inFile, info.payloadOffset());
        long length = Long.compareUnsigned(luks.length(), most) < 0 ? luks.length() : most;
        Geometry geometry = parts.geometry();
        parts.metadata().add(geometry.hostCluster(luks.offset()), geometry.clustersFor(length));
      }
    } catch (Qcow2FormatException e) {
      throw FormatErrors.named(storage.name(), e);
    }
  }
}
