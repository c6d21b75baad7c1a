// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import io.varve.image.Below;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.WritableLayer.ZeroMode;
import io.varve.image.op.internal.MergedLayers.Answer;
import io.varve.image.op.internal.MergedLayers.Part;
import io.varve.image.qcow2.Qcow2Intake;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Merges layers in units of the keeper's clusters. Data is reflinked or copied by the kernel, and
/// compressed clusters stay compressed. Clusters whose data comes from different layers or places
/// are copied in parts ([PartedCluster]). Any layer can be the keeper: the top one in a merge *up*,
/// or a lower one in a merge *down*.
///
/// Compressed clusters are copied in a second pass, when nothing else is appended to the keeper, so
/// that they are packed without gaps.
public final class ClusterMerge implements LayerMerge {
  private static final long PIECE = 4 << 20;

  /// Returned instead of a byte count if the layer has changed since the piece was planned.
  private static final long CHANGED = -1;

  private final MergedLayers<Qcow2Layer> layers;
  private final int keeper;
  private final long beneath;
  private final Below below;
  private final Qcow2Layer target;
  private final Qcow2Intake intake;
  private final int cluster;
  private final long size;
  private final long piece;

  private enum Action {
    COPY,
    COMPRESSED,
    /// Data that cannot be copied verbatim, such as a cluster with a different compression type or
    /// size. It is written uncompressed.
    DECODE,
    ZERO,
    PARTS
  }

  /// @param answer the layer that holds it
  /// @param parts for [Action#PARTS]
  private record Piece(
      long at, long length, Action action, Answer answer, @Nullable PartedCluster parts) {
    long end() {
      return at + length;
    }
  }

  private ClusterMerge(
      List<Qcow2Layer> topFirst,
      int keeper,
      long beneath,
      Below below,
      long piece,
      KnownHoles holes) {
    this.piece = piece;
    this.layers = new MergedLayers<>(topFirst, holes);
    this.keeper = keeper;
    this.beneath = beneath;
    this.below = below;
    this.target = topFirst.get(keeper);
    this.intake = new Qcow2Intake(target);
    this.cluster = target.clusterSize();
    this.size = layers.size();
  }

  /// @param topFirst for which [#possible] holds; the keeper is open for writing if the merge is
  ///   run
  /// @param keeper the index of the surviving layer, which [KeeperChoice] must allow
  /// @param beneath the virtual size of the backing chain below these layers; 0 if there is none
  /// @param below that backing chain; only used if [#needsBelow] is true
  public static ClusterMerge of(List<Qcow2Layer> topFirst, int keeper, long beneath, Below below) {
    return new ClusterMerge(List.copyOf(topFirst), keeper, beneath, below, PIECE, KnownHoles.NONE);
  }

  /// Returns a copy that moves at most `bytes` in each step.
  ///
  /// @param bytes rounded up to whole clusters
  public ClusterMerge inPieces(long bytes) {
    long whole = Math.ceilDiv(bytes, cluster) * cluster;
    return new ClusterMerge(
        layers.topFirst(), keeper, beneath, below, Math.min(PIECE, whole), layers.known());
  }

  /// Returns a copy for [#cost] that skips these ranges. It must not be run.
  public ClusterMerge skipping(KnownHoles holes) {
    return new ClusterMerge(layers.topFirst(), keeper, beneath, below, piece, holes);
  }

  /// True if the merge may need to read the backing chain below these layers. A keeper must fill a
  /// whole cluster if the other layers hold only part of its unit of allocation.
  public static boolean needsBelow(List<Qcow2Layer> topFirst) {
    return topFirst.stream().anyMatch(keeper -> needsBelow(topFirst, keeper));
  }

  /// Like [#needsBelow(List)], for one keeper.
  public static boolean needsBelow(List<Qcow2Layer> topFirst, Qcow2Layer keeper) {
    return topFirst.stream().anyMatch(layer -> layer.subclusterSize() < keeper.subclusterSize());
  }

  private static boolean hasSubclusters(Qcow2Layer layer) {
    return layer.subclusterSize() < layer.clusterSize();
  }

  /// True if these layers can be merged cluster by cluster. They must have no encryption and no
  /// external data file, and any whose size differs from the top layer's must end on a cluster
  /// boundary of all layers. The top layer must be version 3 and, if it has subclusters, have no
  /// internal snapshot.
  public static boolean possible(List<Qcow2Layer> topFirst) throws IOException {
    Qcow2Layer top = topFirst.getFirst();
    int largest = topFirst.stream().mapToInt(Qcow2Layer::clusterSize).max().orElseThrow();
    for (Qcow2Layer layer : topFirst) {
      boolean fits =
          Qcow2Intake.isPlain(layer) && (layer.size() == top.size() || layer.size() % largest == 0);
      if (!fits) {
        return false;
      }
    }
    return top.info().version() >= 3 && !(hasSubclusters(top) && top.info().snapshots() > 0);
  }

  /// Returns the next range at or after `from` to copy or zero, or null at the end.
  private @Nullable Piece next(long from) throws IOException {
    Stride stride = new Stride(cluster, size);
    for (long at = from; at < size; ) {
      Answer answer = layers.at(at, stride.ahead(at), 0);
      long whole = stride.whole(at, answer.length());
      Piece piece = null;
      if (whole == 0) {
        PartedCluster parts = PartedCluster.of(layers, layers.parts(at, cluster), keeper, beneath);
        whole = parts.length();
        piece =
            parts.missing().isEmpty() ? null : new Piece(at, whole, Action.PARTS, answer, parts);
      } else if (answer.holder() != MergedLayers.NOBODY && answer.holder() != keeper) {
        whole = answer.zero() ? alike(at, whole) : whole;
        piece = answer.zero() ? zeroPiece(at, whole, answer) : dataPiece(at, whole, answer);
      }
      if (piece != null) {
        return piece;
      }
      at += whole;
    }
    return null;
  }

  private Piece dataPiece(long at, long length, Answer answer) throws IOException {
    Qcow2Layer holder = layers.topFirst().get(answer.holder());
    if (answer.kind() == ExtentKind.DATA) {
      // At the end of the disk, unrelated data follows a smaller cluster in the holder's file.
      long verbatim = holder.clusterSize() < cluster ? length / cluster * cluster : length;
      return verbatim == 0
          ? new Piece(at, length, Action.DECODE, answer, null)
          : new Piece(at, Math.min(verbatim, piece), Action.COPY, answer, null);
    }
    boolean same =
        holder.clusterSize() == cluster
            && holder.info().compressionType().equals(target.info().compressionType());
    return new Piece(at, length, same ? Action.COMPRESSED : Action.DECODE, answer, null);
  }

  /// Returns the length of the leading clusters that have the same state in the keeper, or one
  /// cluster if its subclusters differ. An unallocated range is cut at the end of the backing
  /// chain, because no zero entries are needed beyond that.
  private long alike(long at, long length) throws IOException {
    LayerExtent own = target.lookup(GuestOffset.of(at), length);
    long alike = own.length() == length ? length : own.length() / cluster * cluster;
    if (alike == 0) {
      return Math.min(cluster, length);
    }
    long rest = Math.ceilDiv(beneath, cluster) * cluster - at;
    return own.kind() == ExtentKind.NONE && rest > 0 ? Math.min(rest, alike) : alike;
  }

  /// Zero entries are needed only if the keeper or its backing chain could otherwise expose data.
  private @Nullable Piece zeroPiece(long at, long length, Answer answer) throws IOException {
    return PartedCluster.shows(target, at, at + length, beneath)
        ? new Piece(at, length, Action.ZERO, answer, null)
        : null;
  }

  @Override
  public MergeCost cost(long cursor) throws IOException {
    KeeperGrowth growth = new KeeperGrowth(target);
    long moved = 0;
    for (int pass = pass(cursor); pass < 2; pass++) {
      long start = pass == pass(cursor) ? offset(cursor) : 0;
      for (Piece piece = next(start); piece != null; piece = next(piece.end())) {
        if (pass == 0) {
          add(growth, piece);
        }
        moved += inPass(piece, pass) ? weight(piece) : 0;
      }
    }
    return new MergeCost(moved, growth.bytes());
  }

  private void add(KeeperGrowth growth, Piece piece) throws IOException {
    growth.tables(piece.at(), piece.end());
    switch (piece.action()) {
      case COPY, DECODE -> growth.filled(piece.at(), piece.end());
      case COMPRESSED -> {
        growth.givenUp(piece.at(), piece.end());
        growth.packed(weight(piece));
      }
      case ZERO -> growth.givenUp(piece.at(), piece.end());
      case PARTS -> {
        PartedCluster parts = Objects.requireNonNull(piece.parts());
        if (parts.whole()) {
          growth.filled(piece.at(), piece.end());
        } else {
          for (Part part : parts.missing()) {
            if (!part.answer().zero() || !hasSubclusters(target)) {
              growth.written(part.at(), part.end());
            }
          }
        }
      }
    }
  }

  /// The length of one pass. A cursor is `pass * span + offset`.
  private long span() {
    return size + 1;
  }

  private int pass(long cursor) {
    return (int) (cursor / span());
  }

  /// Earlier releases merged layers of different cluster sizes with a [UnitMerge], whose cursor may
  /// be inside a cluster.
  private long offset(long cursor) {
    long offset = cursor % span();
    return offset == size ? offset : offset / cluster * cluster;
  }

  private static boolean inPass(Piece piece, int pass) {
    return (piece.action() == Action.COMPRESSED) == (pass == 1);
  }

  private long weight(Piece piece) throws IOException {
    return switch (piece.action()) {
      case COPY, DECODE -> Math.ceilDiv(piece.length(), (long) cluster) * cluster;
      case COMPRESSED ->
          Qcow2Intake.compressedBytes(
              GuestOffset.of(piece.at()), layers.topFirst().get(piece.answer().holder()));
      case ZERO -> 0;
      case PARTS -> Objects.requireNonNull(piece.parts()).weight();
    };
  }

  @Override
  public void run(long cursor, Listener listener) throws IOException {
    for (int pass = pass(cursor); pass < 2; pass++) {
      long start = pass == pass(cursor) ? offset(cursor) : 0;
      for (Piece piece = next(start); piece != null; piece = next(start)) {
        start = piece.end();
        if (inPass(piece, pass)) {
          long bytes = weight(piece);
          long shared = move(piece);
          if (shared == CHANGED) {
            start = piece.at();
          } else {
            listener.moved(bytes, shared, pass * span() + piece.end());
          }
        } else if (pass == 0) {
          intake.prepareTable(GuestOffset.of(piece.at()));
        }
      }
    }
    target.bitmaps().inherit(layers.topFirst());
  }

  /// Returns the number of reflinked bytes, or [#CHANGED]. A guest may be writing to the top layer,
  /// so only ranges that are still unallocated there are filled.
  private long move(Piece piece) throws IOException {
    GuestOffset at = GuestOffset.of(piece.at());
    Qcow2Layer holder = layers.topFirst().get(Math.max(0, piece.answer().holder()));
    switch (piece.action()) {
      case COPY -> {
        long host = piece.answer().host();
        return keeper == 0
            ? intake.takeIfMissing(at, piece.length(), holder, host).orElse(CHANGED)
            : intake.take(at, piece.length(), holder, host);
      }
      case COMPRESSED -> {
        return intake.alone(() -> takeCompressed(piece, holder));
      }
      case DECODE -> put(at, layers.read(piece.answer(), piece.at(), (int) piece.length(), below));
      case ZERO -> zero(piece.at(), piece.length());
      case PARTS -> takeParts(Objects.requireNonNull(piece.parts()));
    }
    return 0;
  }

  private long takeCompressed(Piece piece, Qcow2Layer holder) throws IOException {
    if (keeper == 0 && Gaps.end(target, piece.at(), piece.end()) < piece.end()) {
      return CHANGED;
    }
    intake.takeCompressed(GuestOffset.of(piece.at()), holder);
    return 0;
  }

  private void put(GuestOffset at, ByteBuffer data) throws IOException {
    if (keeper == 0) {
      intake.fill(at, data, new NoGap(target.name(), size));
    } else {
      intake.put(at, data);
    }
  }

  private void zero(long at, long length) throws IOException {
    Gaps.Change zero =
        (from, bytes) -> target.zero(GuestOffset.of(from), bytes, ZeroMode.UNMAP, Below.NOTHING);
    if (keeper == 0) {
      Gaps.change(target, at, length, zero);
    } else {
      zero.on(at, length);
    }
  }

  private void takeParts(PartedCluster parts) throws IOException {
    if (parts.whole()) {
      ByteBuffer all = ByteBuffer.allocate(parts.length());
      for (Part part : parts.parts()) {
        all.put(layers.read(part.answer(), part.at(), part.length(), below));
      }
      put(GuestOffset.of(parts.start()), all.flip());
      return;
    }
    for (Part part : parts.missing()) {
      GuestOffset at = GuestOffset.of(part.at());
      if (part.answer().zero() && hasSubclusters(target)) {
        zero(part.at(), part.length());
      } else {
        put(at, layers.read(part.answer(), part.at(), part.length(), below));
      }
    }
  }
}
