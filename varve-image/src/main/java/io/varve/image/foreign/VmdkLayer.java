// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.BackingReference;
import io.varve.image.Below;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.LayerFormat;
import io.varve.image.foreign.VmdkDescriptor.ExtentLine;
import io.varve.image.foreign.VmdkExtent.SparseHeader;
import io.varve.image.storage.Storage;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// A VMDK: either a single file with an embedded descriptor, or a descriptor with extent files.
final class VmdkLayer extends GrowingLayer {
  private static final long SECTOR = 512;

  /// The offset of the embedded descriptor from which the IDs and the parent are read.
  private static final long EMBEDDED_AT = 0x200;

  private static final int MOST_TYPE = 127;
  private static final long MAX_SIZE = 1L << 62;

  /// A grain is copied from the parent in one piece.
  private static final int MAX_COPIED_GRAIN = 16 << 20;

  private final VmdkInfo info;
  private final List<VmdkExtent> extents;
  private final @Nullable String parent;

  /// The byte offset of the descriptor.
  private final long descriptorAt;

  private final StreamGrain stream = new StreamGrain();

  private VmdkLayer(
      Storage storage,
      VmdkInfo info,
      List<VmdkExtent> extents,
      @Nullable String parent,
      long descriptorAt,
      boolean writable) {
    super(
        storage,
        LayerFormat.VMDK,
        extents.isEmpty() ? 0 : extents.getLast().end(),
        unit(extents),
        writable);
    this.descriptorAt = descriptorAt;
    this.info = info;
    this.extents = extents;
    this.parent = parent;
  }

  private static int unit(List<VmdkExtent> extents) {
    return extents.isEmpty() || extents.getFirst().flat()
        ? (int) SECTOR
        : (int) extents.getFirst().grainBytes();
  }

  static VmdkLayer open(Storage storage, ExtentSource source, boolean writable) throws IOException {
    if (storage.size() < 4) {
      throw Refused.wrongFormat(storage, "File is too small, not a valid image");
    }
    List<VmdkExtent> extents = new ArrayList<>();
    try {
      int magic = VmdkHeader.magic(storage);
      boolean sparse = magic == VmdkHeader.MAGIC_4 || magic == VmdkHeader.MAGIC_3;
      long only = sparse ? new VmdkHeader(storage).onlyDescriptor() : 0;
      String type;
      if (sparse && only == 0) {
        type = openSparse(storage, magic, extents);
      } else {
        long at = only == 0 ? 0 : Math.clamp(only, 0, 1L << 53) * SECTOR;
        type = openFiles(storage, VmdkDescriptor.read(storage, at), source, extents);
      }
      long descriptorAt = sparse ? EMBEDDED_AT : 0;
      VmdkDescriptor head = VmdkDescriptor.head(storage, descriptorAt);
      String parent = head.parent(storage);
      VmdkInfo info =
          new VmdkInfo(head.cid(storage), head.parentCid(storage), type, VmdkInfo.of(extents));
      return new VmdkLayer(storage, info, extents, parent, descriptorAt, writable);
    } catch (IOException | RuntimeException e) {
      closeOthers(storage, extents);
      throw e;
    }
  }

  private static String openSparse(Storage storage, int magic, List<VmdkExtent> extents)
      throws IOException {
    SparseHeader header = new VmdkHeader(storage).read();
    extents.add(new VmdkExtent(storage, "", "", 0, header.capacity() * SECTOR, header, 0));
    if (header.compressed()) {
      return "streamOptimized";
    }
    return magic == VmdkHeader.MAGIC_3 ? "vmfsSparse" : "monolithicSparse";
  }

  private static String openFiles(
      Storage storage, VmdkDescriptor descriptor, ExtentSource source, List<VmdkExtent> extents)
      throws IOException {
    String type = descriptor.quoted("createType", MOST_TYPE);
    if (type == null) {
      throw Refused.wrongFormat(storage, "invalid VMDK image descriptor");
    }
    if (!readable(type)) {
      throw Refused.unsupported(storage, "Unsupported image type '" + type + "'");
    }
    for (ExtentLine line : descriptor.extents(storage)) {
      Storage file = source.open(line.file());
      long start = extents.isEmpty() ? 0 : extents.getLast().end();
      try {
        extents.add(extent(file, line, start));
      } catch (IOException | RuntimeException e) {
        file.close();
        throw e;
      }
      // A sparse extent has the size that its header states, whatever the descriptor says.
      if (extents.getLast().size() > MAX_SIZE - start) {
        throw Refused.invalid(storage, "the extents of the VMDK have more than 4 EiB");
      }
    }
    return type;
  }

  private static boolean readable(String type) {
    return type.equals("monolithicFlat")
        || type.equals("vmfs")
        || type.equals("vmfsSparse")
        || type.equals("seSparse")
        || type.equals("twoGbMaxExtentSparse")
        || type.equals("twoGbMaxExtentFlat");
  }

  private static VmdkExtent extent(Storage file, ExtentLine line, long start) throws IOException {
    String type = line.type();
    if (type.equals("FLAT") || type.equals("VMFS")) {
      long offset = Math.min(line.flatOffset(), 1L << 53) * SECTOR;
      return new VmdkExtent(file, line.file(), type, start, line.sectors() * SECTOR, null, offset);
    }
    if (type.equals("SESPARSE")) {
      return new VmdkExtent(file, line.file(), type, start, SeSparse.read(file));
    }
    SparseHeader header = new VmdkHeader(file).read();
    return new VmdkExtent(file, line.file(), type, start, header.capacity() * SECTOR, header, 0);
  }

  VmdkInfo info() {
    return info;
  }

  List<VmdkExtent> extents() {
    return extents;
  }

  private VmdkExtent at(long position) {
    int low = 0;
    int high = extents.size() - 1;
    while (low < high) {
      int middle = (low + high) >>> 1;
      if (position < extents.get(middle).end()) {
        high = middle;
      } else {
        low = middle + 1;
      }
    }
    return extents.get(low);
  }

  @Override
  public Optional<BackingReference> backing() {
    return Optional.ofNullable(parent).map(name -> new BackingReference(name, "vmdk"));
  }

  @Override
  LayerExtent piece(long at, long length) throws IOException {
    stream.settle();
    return at(at).piece(at, length);
  }

  @Override
  Storage fileOf(LayerExtent extent) {
    return at(extent.start()).file();
  }

  /// Changes the content ID, so that existing overlays are detected as stale.
  @Override
  void beforeFirstChange() throws IOException {
    VmdkDescriptor.renumber(storage(), descriptorAt, info.cid());
  }

  @Override
  public void write(GuestOffset at, ByteBuffer src, Below below) throws IOException {
    if (!packed()) {
      super.write(at, src, below);
      return;
    }
    begin();
    stream.write(extents.getFirst(), at.bytes(), src, below, size());
  }

  /// True if the grains are compressed.
  private boolean packed() {
    return !extents.isEmpty() && extents.getFirst().compressed();
  }

  /// Writes zeros as compressed data, except in unallocated ranges that already read as zeros.
  private void packZeros(long at, long end, Below below) throws IOException {
    for (long position = at; position < end; ) {
      LayerExtent extent = piece(position, end - position);
      boolean shows =
          extent.kind() != ExtentKind.NONE
              || !below.readsAsZero(GuestOffset.of(position), extent.length());
      // One grain at a time, because the extent of a missing table is much longer.
      long length = Math.min(extent.length(), extents.getFirst().grainBytes());
      if (shows) {
        write(GuestOffset.of(position), ByteBuffer.allocate((int) length), below);
      }
      position += shows ? length : extent.length();
    }
  }

  @Override
  void allocate(long at, Below below) throws IOException {
    VmdkExtent extent = at(at);
    long first = at - (at - extent.start()) % extent.grainBytes();
    extent.allocate(first, below.isNothing() ? null : shown(extent, first, below));
  }

  /// Reads the current content of an unallocated grain, padded with zeros beyond the end of the
  /// disk.
  private ByteBuffer shown(VmdkExtent extent, long first, Below below) throws IOException {
    if (extent.grainBytes() > MAX_COPIED_GRAIN) {
      throw Refused.unsupported(
          storage(), "an overlay with grains of more than 16 MiB is read, and not written");
    }
    ByteBuffer grain = ByteBuffer.allocate((int) extent.grainBytes());
    if (piece(first, 1).kind() == ExtentKind.NONE) {
      below.read(
          GuestOffset.of(first), grain.limit((int) Math.min(grain.capacity(), size() - first)));
    }
    return grain.clear();
  }

  /// Uses zeroed-grain entries for whole grains, if the image supports them.
  @Override
  public void zero(GuestOffset at, long length, ZeroMode mode, Below below) throws IOException {
    begin();
    if (packed()) {
      packZeros(at.bytes(), at.bytes() + length, below);
      return;
    }
    if (extents.isEmpty() || !extents.getFirst().zeroGrains()) {
      super.zero(at, length, mode, below);
      return;
    }
    VmdkExtent extent = extents.getFirst();
    long grain = extent.grainBytes();
    long end = at.bytes() + length;
    for (long position = at.bytes(); position < end; ) {
      long next = Math.min(end, (position / grain + 1) * grain);
      if (position % grain == 0 && (next % grain == 0 || next == size())) {
        extent.enterZeros(position);
      } else {
        super.zero(GuestOffset.of(position), next - position, mode, below);
      }
      position = next;
    }
  }

  @Override
  public void flush() throws IOException {
    stream.settle();
    for (VmdkExtent extent : extents) {
      if (extent.file() != storage()) {
        extent.file().flush();
      }
    }
    super.flush();
  }

  @Override
  boolean mayJoin(long boundary) {
    return at(boundary - 1) == at(boundary);
  }

  @Override
  void readData(LayerExtent extent, ByteBuffer dst) throws IOException {
    at(extent.start()).file().read(extent.hostOffset(), dst);
  }

  @Override
  void readCompressed(long at, ByteBuffer dst) throws IOException {
    VmdkExtent extent = at(at);
    LayerExtent grain = extent.piece(at, dst.remaining());
    if (grain.kind() == ExtentKind.COMPRESSED) {
      extent.readGrain(grain.hostOffset(), at, dst);
    }
  }

  @Override
  public @Nullable Storage mappedStorage(LayerExtent extent) {
    return at(extent.start()).file();
  }

  /// Flat extents are fully preallocated.
  @Override
  public boolean seemsPreallocated() {
    return !extents.isEmpty() && extents.stream().allMatch(VmdkExtent::flat);
  }

  @Override
  public void close() throws IOException {
    try (Closeable _ = super::close) {
      if (packed() && writable()) {
        stream.settle();
        extents.getFirst().endStream();
      }
    } finally {
      closeOthers(storage(), extents);
    }
  }

  private static void closeOthers(Storage own, List<VmdkExtent> extents) throws IOException {
    for (VmdkExtent extent : extents) {
      if (extent.file() != own) {
        extent.file().close();
      }
    }
  }
}
