// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.open;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PendingWrites;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.model.NodeRole;
import io.varve.image.Below;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.ImageInUseException;
import io.varve.image.Layer;
import io.varve.image.LayerExtent;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.LayersBelow;
import io.varve.image.op.internal.ClusterMerge;
import io.varve.image.op.internal.KeeperChoice;
import io.varve.image.op.internal.KnownHoles;
import io.varve.image.op.internal.LayerMerge;
import io.varve.image.op.internal.MergeCost;
import io.varve.image.op.internal.UnitMerge;
import io.varve.image.qcow2.Qcow2Intake;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.Qcow2Space;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.OtherReaders;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The open layers of a merge range, for merging them or estimating the cost. The *keeper* is the
/// target layer, which receives the data of the others.
public final class OpenRun implements Closeable {
  private static final long CACHE_ALL = 256L << 20;
  private static final long CACHE_MAX = 32L << 20;
  private static final long CACHE_MIN = 256L << 10;

  private final PoolDirectory poolDir;
  private final List<LayerRow> rows;
  private final List<FileStorage> claims = new ArrayList<>();
  private final List<Qcow2Layer> layers = new ArrayList<>();
  private @Nullable Chain below;
  private long beneath;
  private int keeper;
  private boolean stateRead;
  private boolean alone;
  private boolean flatten;
  private ChainIndexes.@Nullable Change change;
  private ForeignReaders foreign;
  private KnownHoles holes = KnownHoles.NONE;

  /// Finds programs that read a layer other than through the layer above it.
  @FunctionalInterface
  public interface ForeignReaders {
    boolean any(LayerRow layer, LayerRow above) throws IOException;
  }

  private OpenRun(PoolDirectory poolDir, MergeRange run) {
    this.poolDir = poolDir;
    this.rows = run.rows();
    this.foreign = (layer, above) -> poolDir.isReadBeside(layer, List.of(above));
  }

  /// Locks the layers against writers and other merges. Readers of the disk are allowed, but not
  /// readers of a deleted snapshot that the merge would destroy.
  ///
  /// @throws io.varve.image.ImageInUseException if a conflicting lock is held
  public static OpenRun claim(
      PoolDirectory poolDir, MergeRange run, ChainIndexes indexes, ForeignReaders foreign)
      throws IOException {
    OpenRun open = new OpenRun(poolDir, run);
    open.foreign = foreign;
    try {
      open.stateRead = isStateRead(poolDir.file(run.top()));
      for (LayerRow row : open.rows) {
        LockMode lock = open.claims.isEmpty() ? LockMode.FILLER : LockMode.ABSORBER;
        open.claims.add(FileStorage.open(poolDir.file(row), FileAccess.READ_ONLY, lock));
      }
      if (run.top().role() == NodeRole.ACTIVE) {
        // The merge may replace this file without ever opening it for writing.
        PendingWrites.replay(poolDir.file(run.top()), LockMode.NONE);
      }
      // The locks exclude other writers, so an index that is valid now remains valid.
      List<UUID> ids = open.rows.stream().map(LayerRow::id).toList();
      open.change = indexes.before(poolDir, open.rows.getFirst().family(), ids);
      return open;
    } catch (IOException | RuntimeException e) {
      open.close();
      throw e;
    }
  }

  /// True if the layer is open as a snapshot, rather than as a backing file.
  private static boolean isStateRead(Path file) throws IOException {
    try (FileStorage _ = FileStorage.open(file, FileAccess.READ_ONLY, LockMode.ABSORBER)) {
      return false;
    } catch (ImageInUseException _) {
      return true;
    }
  }

  /// Locks the layers for a flatten: the top one against writers, and the others against merges.
  /// The lower layers are not changed, so any reader is allowed.
  ///
  /// @throws io.varve.image.ImageInUseException if a conflicting lock is held
  public static OpenRun claimReader(PoolDirectory poolDir, MergeRange run) throws IOException {
    OpenRun open = new OpenRun(poolDir, run);
    open.flatten = true;
    try {
      for (LayerRow row : open.rows) {
        LockMode lock = open.claims.isEmpty() ? LockMode.FILLER : LockMode.STATE_READER;
        open.claims.add(FileStorage.open(poolDir.file(row), FileAccess.READ_ONLY, lock));
      }
      return open;
    } catch (IOException | RuntimeException e) {
      open.close();
      throw e;
    }
  }

  /// Like [#look], with the top layer as the target.
  public static OpenRun lookUp(PoolDirectory poolDir, MergeRange run) throws IOException {
    return look(poolDir, run, KnownHoles.NONE, false);
  }

  /// True if the target may receive data from below the range. A reader with a cached index still
  /// reads that data at its old location.
  public boolean takesFromBeneath() {
    return below != null;
  }

  /// Updates the chain index after the merge, or invalidates it if data came from below the range.
  public void merged() {
    ChainIndexes.Change begun = change;
    List<UUID> ids = rows.stream().map(LayerRow::id).toList();
    if (begun != null && !takesFromBeneath()) {
      begun.merged(ids.subList(1, ids.size()), ids.getFirst());
    } else if (begun != null) {
      begun.maps().lost(poolDir, rows.getFirst().family(), ids);
    }
  }

  /// Opens the layers without locking out their users, to estimate the cost of a merge.
  public static OpenRun look(PoolDirectory poolDir, MergeRange run) throws IOException {
    return look(poolDir, run, KnownHoles.NONE);
  }

  /// Like [#look(PoolDirectory, MergeRange)], for a caller that has read the indexes before.
  public static OpenRun look(PoolDirectory poolDir, MergeRange run, KnownHoles holes)
      throws IOException {
    return look(poolDir, run, holes, true);
  }

  /// @param choose false to keep the top layer, which saves a pass over the indexes
  private static OpenRun look(
      PoolDirectory poolDir, MergeRange run, KnownHoles holes, boolean choose) throws IOException {
    OpenRun open = new OpenRun(poolDir, run);
    open.holes = holes;
    try {
      open.openLayers();
      open.keeper = choose ? open.cheapest(0) : 0;
      return open;
    } catch (IOException | RuntimeException e) {
      open.close();
      throw e;
    }
  }

  /// Opens the locked layers, and the target for writing.
  ///
  /// @param wanted the index of the target, or -1 for the cheapest
  /// @param topBias the extra bytes to accept in order to use the top layer as the target
  /// @throws JobWaitException if the merge could not commit now; see [#requireReplaceable]
  public void begin(int wanted, long topBias) throws IOException {
    openLayers();
    // A reader that has arrived since an earlier run may rule out a lower layer.
    boolean granted = wanted == 0 || (wanted > 0 && !(gainsVisibleData(wanted) && readElsewhere()));
    keeper = granted ? wanted : cheapest(topBias);
    if (keeper > 0 && stateRead) {
      throw stateIsRead();
    }
    Qcow2Layer kept = layers.get(keeper);
    kept.close();
    FileStorage file = LayerFiles.unfrozen(poolDir.file(rows.get(keeper)), LockMode.NONE);
    layers.set(keeper, LayerFiles.openToReorganize(file, options(LayerFiles.readWrite())));
    if (gainsVisibleData(keeper)) {
      new Qcow2Intake(keptLayer()).makeRoom(keeper == 0 ? maxCopiedBytes() : topLayer().size());
    }
  }

  /// Like [#begin] with the top layer as the target, for a nearly full file system. Excludes all
  /// readers until [#share], so that [#giveBack] can free the copied data.
  ///
  /// @throws JobWaitException with `reason`, if the layers have a reader or cannot be merged
  ///   cluster by cluster
  public void beginAlone(String reason) throws IOException {
    closeLayers();
    if (readElsewhere()) {
      throw new JobWaitException(reason + ". It needs almost none while the disk is not in use");
    }
    try {
      claimOthers(LockMode.KEY_CHANGER);
    } catch (ImageInUseException _) {
      throw new JobWaitException(reason);
    }
    alone = true;
    begin(0, 0);
    if (!exact()) {
      throw new JobWaitException(reason);
    }
    for (int i = 1; i < rows.size(); i++) {
      layers.get(i).close();
      FileStorage file = LayerFiles.unfrozen(poolDir.file(rows.get(i)), LockMode.NONE);
      layers.set(i, LayerFiles.openToReorganize(file, options(LayerFiles.readWrite())));
    }
  }

  private void claimOthers(LockMode lock) throws IOException {
    for (int i = 1; i < rows.size(); i++) {
      claims.get(i).close();
      Path file = poolDir.file(rows.get(i));
      claims.set(
          i,
          lock == LockMode.KEY_CHANGER
              ? LayerFiles.unfrozen(file, lock)
              : FileStorage.open(file, FileAccess.READ_ONLY, lock));
    }
  }

  private void closeLayers() throws IOException {
    for (Qcow2Layer layer : layers) {
      layer.close();
    }
    layers.clear();
    if (below != null) {
      below.close();
      below = null;
    }
  }

  /// True between [#beginAlone] and [#share].
  public boolean alone() {
    return alone;
  }

  /// Flushes the top layer, then discards a copied range from the lower layers. Compressed clusters
  /// are kept, because they are copied in a later pass.
  public void giveBack(long from, long to) throws IOException {
    keptLayer().flush();
    for (Qcow2Layer layer : layers.subList(1, layers.size())) {
      long end = Math.min(to, layer.size());
      for (long at = from; at < end; ) {
        LayerExtent extent = layer.lookup(GuestOffset.of(at), end - at);
        if (extent.kind() == ExtentKind.DATA) {
          layer.discard(GuestOffset.of(at), extent.length(), Below.NOTHING);
        }
        at = extent.end();
      }
      layer.flush();
    }
  }

  /// Admits readers again, once the top layer holds all data.
  public void share() throws IOException {
    if (alone) {
      claimOthers(LockMode.ABSORBER);
      alone = false;
    }
  }

  /// True if this keeper takes data from below itself, which no layer above hides from a reader.
  /// QEMU would read that data as zeros if it is beyond the file's former end.
  private boolean gainsVisibleData(int index) {
    return index < rows.size() - 1
        || (below != null && ClusterMerge.needsBelow(layers, layers.get(index)));
  }

  /// An upper bound on the bytes copied into the top layer.
  private long maxCopiedBytes() throws IOException {
    long disk = layers.getFirst().size();
    if (!exact()) {
      return disk;
    }
    long files = 0;
    for (Qcow2Layer layer : layers.subList(1, layers.size())) {
      // Each cluster of the layer may need a larger one of its own in the top layer.
      int growth = Math.max(1, topLayer().clusterSize() / layer.clusterSize());
      files += Math.min(disk, layer.storage().size() * growth);
    }
    return Math.min(disk, files);
  }

  /// True if another process reads the top layer, and so might not see data appended to its file.
  public boolean readElsewhere() throws IOException {
    return claims.isEmpty()
        ? OtherReaders.any(poolDir.file(rows.getFirst()))
        : OtherReaders.any(claims.getFirst());
  }

  /// Checks for readers. Call it after [#begin] and just before copying.
  ///
  /// @throws JobWaitException if another process would not see the data copied into the target
  public void requireSeen() throws IOException {
    if (gainsVisibleData(keeper) && readElsewhere() && !(keeper == 0 && isTopComplete())) {
      cutTail();
      Path file = poolDir.file(top());
      throw JobWaitException.forReaders(
          "another program has %s open, and would not see the merged data%s"
              .formatted(
                  file,
                  ImageUse.holders(file).stream()
                      .filter(process -> process != ProcessHandle.current().pid())
                      .map(process -> " (process " + process + ")")
                      .collect(Collectors.joining())));
    }
  }

  /// Checks, under the family's lock, that a lower target may replace the top layer's file. A
  /// process that reads the top layer as a snapshot would be left with a lock on an unlinked file,
  /// and the next merge could change the data that it reads.
  ///
  /// @throws JobWaitException if there is such a reader
  public void requireReplaceable() throws IOException {
    if (keeper > 0) {
      Path file = poolDir.file(top());
      // No other merge can take the file in between, because it would need the family's lock.
      claims.getFirst().close();
      try {
        claims.set(0, FileStorage.open(file, FileAccess.READ_ONLY, LockMode.ABSORBER));
      } catch (ImageInUseException _) {
        throw stateIsRead();
      }
    }
  }

  private JobWaitException stateIsRead() {
    return new JobWaitException(
        "the merge must replace %s, and a program is reading that snapshot"
            .formatted(poolDir.file(top())));
  }

  /// Truncates the unused space that [#begin] reserved. The target must have been flushed.
  public void cutTail() throws IOException {
    if (gainsVisibleData(keeper)) {
      new Qcow2Intake(keptLayer()).cutTail();
    }
  }

  private void openLayers() throws IOException {
    for (LayerRow row : rows) {
      // A shared lock would conflict with our own exclusive one.
      LockMode lock = alone ? LockMode.NONE : LockMode.FORCE_SHARE;
      FileStorage file = FileStorage.open(poolDir.file(row), FileAccess.READ_ONLY, lock);
      layers.add(Qcow2Layer.open(file, options(Qcow2Options.readOnly())));
    }
    requireLineage();
    openBeneath();
  }

  private Qcow2Options options(Qcow2Options from) {
    return from.withRequireWhole(true)
        .withCacheBytes(Math.clamp(CACHE_ALL / rows.size(), CACHE_MIN, CACHE_MAX));
  }

  private void openBeneath() throws IOException {
    UUID parent = rows.getLast().parent();
    if (parent == null) {
      return;
    }
    Path file = poolDir.file(PoolDirectory.fileName(parent));
    if (exact() && !ClusterMerge.needsBelow(layers)) {
      try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
        beneath =
            LayerFiles.requireLayer(layer, parent).layerId().equals(parent) ? layer.size() : 0;
      }
      return;
    }
    ChainOptions options =
        ChainOptions.readOnly(poolDir.gate())
            .withMaxDepth(Layers.MAX_DEPTH)
            .withRequireWhole(true)
            .withCacheBytes(CACHE_MIN);
    Chain chain = Chain.open(file, LayerFormat.QCOW2, options);
    below = chain;
    LayerFiles.requireLineage(chain);
    beneath = chain.size();
  }

  /// Checks that each file's ID and parent match the metadata.
  private void requireLineage() throws IOException {
    for (int i = 0; i < rows.size(); i++) {
      VarveIdentity own = LayerFiles.requireLayer(layers.get(i), rows.get(i).id());
      if (!Objects.equals(own.parentId(), rows.get(i).parent())) {
        throw new DamagedException(
            ProblemCode.FOREIGN_FILE,
            "%s is backed by layer %s, but the metadata lists %s"
                .formatted(layers.get(i).name(), own.parentId(), rows.get(i).parent()),
            "Rebuild the metadata from the files: varve pool rescan " + poolDir.row().name() + ".");
      }
    }
  }

  private boolean exact() throws IOException {
    return ClusterMerge.possible(layers);
  }

  /// Chooses the target. A lower layer must have the same owner and group as the top layer that it
  /// replaces, so that the VM can still open it.
  private int cheapest(long topBias) throws IOException {
    if (!exact()) {
      return 0;
    }
    KeeperChoice choice = KeeperChoice.of(layers, beneath, holes);
    if (choice.cheapest() == 0 && (!readElsewhere() || isTopComplete())) {
      return 0;
    }
    int bottom = rows.size() - 1;
    int hidden = choice.possible(bottom) && !gainsVisibleData(bottom) ? bottom : 0;
    int best = readElsewhere() ? hidden : choice.cheapest(topBias);
    return best > 0 && owner(best).equals(owner(0)) && !isReadBeside(best) ? best : 0;
  }

  /// True if a process reads any layer down to `lowest` other than through the top layer. Such an
  /// overlay outside the pool would see the data that is copied down.
  private boolean isReadBeside(int lowest) throws IOException {
    for (int i = 1; i <= lowest; i++) {
      if (foreign.any(rows.get(i), top())) {
        return true;
      }
    }
    return false;
  }

  /// True if an upward merge appends neither data nor tables, which is safe under any reader. A
  /// flatten always replaces a file that has readers, because later jobs recognise them by that.
  private boolean isTopComplete() throws IOException {
    if (flatten || below != null || !exact()) {
      return false;
    }
    MergeCost cost = ClusterMerge.of(layers, 0, beneath, Below.NOTHING).skipping(holes).cost(0);
    return cost.movedBytes() == 0 && cost.grownBytes() == 0;
  }

  private String owner(int index) throws IOException {
    Path file = poolDir.file(rows.get(index));
    return Files.getAttribute(file, "unix:uid") + ":" + Files.getAttribute(file, "unix:gid");
  }

  /// The merge of the open layers.
  public LayerMerge merge() throws IOException {
    if (exact()) {
      Below shown = below == null ? Below.NOTHING : LayersBelow.from(below, 0);
      return ClusterMerge.of(layers, keeper, beneath, shown).skipping(holes);
    }
    List<Layer> all = new ArrayList<>(layers);
    if (below != null) {
      all.addAll(below.layers());
    }
    return UnitMerge.of(Chain.of(all), layers, beneath);
  }

  /// The space that the merge would free: the removed files, minus the growth of the target.
  public long freed(MergeCost cost) throws IOException {
    long bytes = -cost.grownBytes();
    for (int i = 0; i < rows.size(); i++) {
      bytes += i == keeper ? 0 : Qcow2Space.allocatedBytes(layers.get(i).storage());
    }
    return bytes;
  }

  /// The total allocated size of the layers.
  public long allocatedBytes() throws IOException {
    long bytes = 0;
    for (Qcow2Layer layer : layers) {
      bytes += Qcow2Space.allocatedBytes(layer.storage());
    }
    return bytes;
  }

  /// The layers, top first.
  public List<LayerRow> rows() {
    return rows;
  }

  public LayerRow top() {
    return rows.getFirst();
  }

  public Qcow2Layer topLayer() {
    return layers.getFirst();
  }

  public Qcow2Layer bottomLayer() {
    return layers.getLast();
  }

  public int keeper() {
    return keeper;
  }

  public Qcow2Layer keptLayer() {
    return layers.get(keeper);
  }

  @Override
  public void close() throws IOException {
    IOException failure = null;
    List<Closeable> all = new ArrayList<>(layers);
    if (below != null) {
      all.add(below);
    }
    all.addAll(claims);
    for (Closeable one : all) {
      try {
        one.close();
      } catch (IOException e) {
        failure = failure == null ? e : failure;
      }
    }
    if (failure != null) {
      throw failure;
    }
  }
}
