// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.format;

import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// The contents of the first cluster: the header, its extensions in order, and the backing file
/// name. Immutable; parsing and encoding preserve unknown extensions and header fields.
///
/// The header's own backing offset and size describe where the name was found; encoding computes
/// them again.
///
/// @param backing bytes of the backing file name, null if the image has none
public record HeaderArea(Header header, List<HeaderExtension> extensions, @Nullable Bytes backing) {

  /// The order in which QEMU writes known extensions. All others follow.
  private static final List<Integer> QEMU_ORDER =
      List.of(
          HeaderExtension.BACKING_FORMAT,
          HeaderExtension.DATA_FILE,
          HeaderExtension.LUKS,
          HeaderExtension.FEATURE_NAMES,
          HeaderExtension.BITMAPS);

  public HeaderArea {
    extensions = List.copyOf(extensions);
  }

  /// Reads the first cluster, or as much of it as the file has, and refuses what Varve cannot open:
  /// unknown incompatible features, an image without refcounts, a name that is not text. The code
  /// that opens the data decides whether to refuse encryption or an external data file.
  public static HeaderArea parse(ByteBuffer cluster0) throws Qcow2FormatException {
    HeaderArea area = HeaderAreaParser.parse(cluster0, true);
    Refusals.requireOpenable(area);
    return area;
  }

  /// Parses the area from the first bytes of the cluster. Returns null if they do not contain a
  /// complete, valid area.
  public static @Nullable HeaderArea parseStart(ByteBuffer start) {
    try {
      HeaderArea area = parse(start);
      long end = area.header().headerLength() + (long) HeaderExtension.PREFIX;
      for (HeaderExtension extension : area.extensions()) {
        end += extension.encodedLength();
      }
      return end <= start.remaining() ? area : null;
    } catch (Qcow2FormatException _) {
      // The caller parses the whole cluster next, which reports any real damage.
      return null;
    }
  }

  /// Like [#parse], but tolerates what a check reports itself: unknown features, a missing refcount
  /// table, and invalid snapshot table fields.
  public static HeaderArea inspect(ByteBuffer cluster0) throws Qcow2FormatException {
    return HeaderAreaParser.parse(cluster0, false);
  }

  /// The first cluster as a whole, laid out as QEMU does: header, extensions, end marker, name.
  ///
  /// @throws Qcow2FormatException UNSUPPORTED if it does not fit
  public byte[] encode() throws Qcow2FormatException {
    byte[] image = new byte[header.clusterSize()];
    HeaderLayout layout = HeaderLayout.natural(this);
    layout.writeTo(image);
    return image;
  }

  /// The name of the backing file, or null if there is none. Invalid UTF-8 becomes replacement
  /// characters.
  public @Nullable String backingName() {
    Bytes name = backing == null ? Bytes.EMPTY : backing.untilNul();
    return name.isEmpty() ? null : name.asText();
  }

  /// The recorded format of the backing file, or null.
  public @Nullable String backingFormat() {
    return extension(HeaderExtension.BACKING_FORMAT)
        .map(Bytes::untilNul)
        .filter(data -> !data.isEmpty())
        .map(Bytes::asText)
        .orElse(null);
  }

  /// The name of the external data file, or null.
  public @Nullable String dataFileName() {
    return extension(HeaderExtension.DATA_FILE)
        .map(Bytes::untilNul)
        .map(Bytes::asText)
        .orElse(null);
  }

  /// Varve's identity of the layer.
  ///
  /// @throws Qcow2FormatException CORRUPT if the extension is damaged
  public Optional<VarveIdentity> identity() throws Qcow2FormatException {
    return stored().map(own -> own.withSealed(false));
  }

  /// The identity including its `sealed` flag, which only this class uses.
  private Optional<VarveIdentity> stored() throws Qcow2FormatException {
    Bytes data = extension(VarveIdentity.MAGIC).orElse(null);
    return data == null ? Optional.empty() : Optional.of(VarveIdentity.decode(data));
  }

  /// The location of the persistent bitmaps. Empty if there are none, or if a program without
  /// bitmap support has written to the image and cleared the autoclear bit.
  ///
  /// @throws Qcow2FormatException CORRUPT if the extension is invalid
  public Optional<BitmapsExtension> bitmaps() throws Qcow2FormatException {
    Bytes data = extension(HeaderExtension.BITMAPS).orElse(null);
    return data == null || (header.autoclear() & FeatureBits.BITMAPS) == 0
        ? Optional.empty()
        : Optional.of(BitmapsExtension.parse(data, header.geometry()));
  }

  /// The location of the LUKS header; empty unless the image uses LUKS.
  ///
  /// @throws Qcow2FormatException CORRUPT if the image uses LUKS, but lacks the extension
  public Optional<LuksExtension> luks() throws Qcow2FormatException {
    if (header.cryptMethod() != Header.CRYPT_LUKS) {
      return Optional.empty();
    }
    Bytes data = extension(HeaderExtension.LUKS).orElse(null);
    if (data == null) {
      throw Qcow2FormatException.corrupt(
          "header",
          32,
          "Missing CRYPTO header for crypt method " + header.cryptMethod(),
          "a header extension",
          "none");
    }
    return Optional.of(LuksExtension.parse(data, 0, header.cryptMethod(), header.clusterSize()));
  }

  /// The data of the last extension of this type, which is the one that QEMU uses.
  public Optional<Bytes> extension(int magic) {
    // Avoid streams: every command runs this, and their first use is slow.
    for (int i = extensions.size() - 1; i >= 0; i--) {
      if (extensions.get(i).magic() == magic) {
        return Optional.of(extensions.get(i).data());
      }
    }
    return Optional.empty();
  }

  /// Refuses what [#parse] refuses, apart from damage that a check reports.
  public void requireSupported() throws Qcow2FormatException {
    Refusals.requireSupported(this);
  }

  /// The names of the unknown incompatible bits; empty if there are none.
  public String unknownFeatures() {
    long unknown = header.incompatible() & ~FeatureBits.KNOWN_INCOMPATIBLE;
    Bytes table = extension(HeaderExtension.FEATURE_NAMES).orElse(null);
    return unknown == 0 ? "" : FeatureBits.incompatibleNames(unknown, table);
  }

  public HeaderArea withHeader(Header newHeader) {
    return new HeaderArea(newHeader, extensions, backing);
  }

  /// Sets or removes the backing file name.
  ///
  /// @param format may be null: then no format is recorded
  public HeaderArea withBacking(@Nullable String name, @Nullable String format) {
    HeaderArea area =
        name != null && format != null
            ? with(formatOf(format))
            : without(HeaderExtension.BACKING_FORMAT);
    return new HeaderArea(header, area.extensions, name == null ? null : Bytes.utf8(name));
  }

  /// Sets the bitmaps extension and its autoclear bit, or removes both.
  public HeaderArea withBitmaps(@Nullable BitmapsExtension bitmaps) {
    HeaderArea area = bitmaps == null ? without(HeaderExtension.BITMAPS) : with(bitmaps.encode());
    long others = header.autoclear() & ~FeatureBits.BITMAPS;
    long bits = bitmaps == null ? others : others | FeatureBits.BITMAPS;
    return area.withHeader(new HeaderBuilder(header).autoclear(bits).build());
  }

  private static HeaderExtension formatOf(String format) {
    return new HeaderExtension(HeaderExtension.BACKING_FORMAT, Bytes.utf8(format));
  }

  /// Names the external data file.
  public HeaderArea withDataFile(String name) {
    return with(new HeaderExtension(HeaderExtension.DATA_FILE, Bytes.utf8(name)));
  }

  /// Sets the layer's identity. A frozen layer is sealed, so that a program that writes to it
  /// leaves a trace ([FeatureBits#SEAL]).
  public HeaderArea withIdentity(VarveIdentity identity) {
    boolean frozen = identity.role() != VarveIdentity.Role.ACTIVE;
    VarveIdentity own = frozen && isWorkedWith() ? identity.withWorkedWith() : identity;
    if (frozen && header.version() >= 3 && !namesFeatures()) {
      own = own.withSealed(true);
    }
    return with(new HeaderExtension(VarveIdentity.MAGIC, own.encode())).withSeal(frozen);
  }

  private HeaderArea withSeal(boolean on) {
    long others = header.autoclear() & ~FeatureBits.SEAL;
    long bits = on && header.version() >= 3 ? others | FeatureBits.SEAL : others;
    return bits == header.autoclear() ? this : withHeader(header.withAutoclear(bits));
  }

  /// True if this is a frozen layer that another program has opened for writing since it was
  /// frozen. Varve puts its extension before the table of feature names; a program that has to
  /// clear the seal writes that table first. Small clusters have no such table: there the layer's
  /// identity records that it had the seal.
  public boolean isWorkedWith() {
    try {
      VarveIdentity own = stored().orElse(null);
      return own != null
          && own.role() != VarveIdentity.Role.ACTIVE
          && (own.workedWith()
              || isBehind(VarveIdentity.MAGIC, HeaderExtension.FEATURE_NAMES)
              || (own.sealed() && (header.autoclear() & FeatureBits.SEAL) == 0));
    } catch (Qcow2FormatException _) {
      return false;
    }
  }

  private boolean isBehind(int magic, int other) {
    List<Integer> order = extensions.stream().map(HeaderExtension::magic).toList();
    return order.contains(other) && order.indexOf(magic) > order.indexOf(other);
  }

  /// The header for an unauthorized write to the layer: clears the seal, and records the write in a
  /// frozen layer's identity.
  public HeaderArea unsealed() {
    try {
      VarveIdentity own = identity().orElse(null);
      HeaderArea area =
          own == null || own.role() == VarveIdentity.Role.ACTIVE
              ? this
              : withIdentity(own.withWorkedWith());
      return area.withSeal(false);
    } catch (Qcow2FormatException _) {
      return withSeal(false);
    }
  }

  /// The header of a frozen layer without the evidence that [#isWorkedWith] reports.
  public HeaderArea resealed() {
    try {
      return stored()
          .map(own -> without(VarveIdentity.MAGIC).withIdentity(own.withoutWorkedWith()))
          .orElse(this);
    } catch (Qcow2FormatException _) {
      // A damaged identity is no evidence.
      return this;
    }
  }

  /// Adds the feature name table, which lets other programs name unknown features. Does nothing if
  /// it exists, in version 2, or if clusters are too small to spare its 392 bytes.
  public HeaderArea withFeatureNames() {
    boolean wanted = header.version() >= 3 && header.clusterSize() > 4096;
    if (!wanted || namesFeatures()) {
      return this;
    }
    return with(new HeaderExtension(HeaderExtension.FEATURE_NAMES, FeatureBits.nameTable()));
  }

  private boolean namesFeatures() {
    return extension(HeaderExtension.FEATURE_NAMES).isPresent();
  }

  /// Replaces the extension of the same type, or adds this one.
  public HeaderArea with(HeaderExtension extension) {
    List<HeaderExtension> next = new ArrayList<>(extensions);
    next.removeIf(old -> old.magic() == extension.magic());
    next.add(extension);
    return new HeaderArea(header, next, backing).inOrder();
  }

  public HeaderArea without(int magic) {
    List<HeaderExtension> next = new ArrayList<>(extensions);
    next.removeIf(old -> old.magic() == magic);
    return new HeaderArea(header, next, backing);
  }

  /// Sorts mutable extensions first, so that they are in the first sector, and long, constant ones
  /// last. Extensions of the same rank keep their order.
  HeaderArea inOrder() {
    List<HeaderExtension> next = new ArrayList<>(extensions);
    next.sort((a, b) -> Integer.compare(rank(a.magic()), rank(b.magic())));
    return new HeaderArea(header, next, backing);
  }

  /// The area in QEMU's in-memory order, with unknown extensions last and reversed.
  public HeaderArea asQemuKeepsIt() {
    return ordered(extensions.reversed());
  }

  /// The same area with its extensions in the order in which QEMU writes those that it keeps.
  ///
  /// @param kept an area of the same image, from [#asQemuKeepsIt()]
  public HeaderArea asQemuWrites(HeaderArea kept) {
    List<HeaderExtension> next = new ArrayList<>(extensions);
    List<Integer> order = kept.extensions.stream().map(HeaderExtension::magic).toList();
    next.sort((a, b) -> Integer.compare(order.indexOf(a.magic()), order.indexOf(b.magic())));
    return ordered(next).withFeatureNamesAsQemu();
  }

  private HeaderArea withFeatureNamesAsQemu() {
    HeaderArea named = withFeatureNames();
    return named == this ? this : named.ordered(named.extensions);
  }

  private HeaderArea ordered(List<HeaderExtension> from) {
    List<HeaderExtension> next = new ArrayList<>(from);
    next.sort((a, b) -> Integer.compare(qemuRank(a.magic()), qemuRank(b.magic())));
    return new HeaderArea(header, next, backing);
  }

  private static int qemuRank(int magic) {
    return QEMU_ORDER.indexOf(magic) & 0xff;
  }

  private static int rank(int magic) {
    return switch (magic) {
      case HeaderExtension.BACKING_FORMAT -> 0;
      case VarveIdentity.MAGIC, HeaderExtension.BITMAPS -> 1;
      case HeaderExtension.FEATURE_NAMES -> 3;
      default -> 2;
    };
  }
}
