// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.diff;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.open.LayerUse;
import io.varve.engine.internal.access.open.Published;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.core.MakeDisk;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.pool.PoolAccess;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Stores received data as a storage snapshot: either a new layer of an existing disk, or the first
/// layer of a new disk, with an empty overlay. The layer is written and flushed under a temporary
/// name, and published last.
///
/// A transfer may take hours, so it holds only a private lock until the commit and blocks no other
/// operation. The image locks of the open base keep that unchanged. Recovery commits a published
/// layer, and otherwise deletes the new files, which nothing refers to yet.
public final class ReceiveSnapshot extends StepListOperation<ReceiveSnapshot.Received> {
  /// @param active the active layer of a new disk, otherwise null
  record Received(
      UUID disk, UUID layer, @Nullable UUID active, long when, @Nullable String remark) {
    private List<UUID> layers() {
      return active == null ? List.of(layer) : List.of(layer, active);
    }
  }

  private final OperationRunner operations;

  public ReceiveSnapshot(Context context, Journal journal, OperationRunner operations) {
    super("snapshot-receive", Received.class, context, journal);
    this.operations = operations;
  }

  @Override
  public boolean makesFamily() {
    return true;
  }

  /// The snapshot to create.
  ///
  /// @param disk its disk, which is not in the metadata yet if it is new
  /// @param base the backing layer, or null for none
  /// @param name the snapshot's name
  /// @param origin the sender's snapshot ID
  /// @param options the size and cluster layout
  /// @param taken the snapshot's time, or null for the time of arrival
  public record Plan(
      PoolDirectory poolDir,
      DiskRow disk,
      @Nullable LayerRow base,
      UUID layer,
      UUID snapshot,
      String name,
      UUID origin,
      Qcow2CreateOptions options,
      PendingRemark remark,
      @Nullable Instant taken,
      boolean newDisk) {
    /// For a diff stream. Creates the disk if there is no base.
    Plan(
        PoolDirectory poolDir,
        DiskRow disk,
        @Nullable LayerRow base,
        UUID layer,
        UUID snapshot,
        String name,
        UUID origin,
        Qcow2CreateOptions options) {
      this(
          poolDir,
          disk,
          base,
          layer,
          snapshot,
          name,
          origin,
          options,
          PendingRemark.NONE,
          null,
          base == null);
    }

    /// The id that the operation locks until its last step.
    private UUID family() {
      return newDisk() ? disk.id() : layer;
    }

    private Fence fence() {
      return Fence.of(poolDir, family());
    }

    /// The header of the new layer.
    public Qcow2CreateOptions header(long now) {
      VarveIdentity own =
          VarveIdentity.active(layer, base == null ? null : base.id(), disk.id(), disk.name(), now)
              .asSnapshot(name, snapshot, taken == null ? now : taken.toEpochMilli())
              .withOrigin(origin);
      Qcow2CreateOptions identified = options.withIdentity(own);
      return base == null ? identified : identified.withBacking(Overlays.reference(base.file()));
    }

    Path file() {
      return poolDir.file(PoolDirectory.fileName(layer));
    }
  }

  /// Puts content into the new layer.
  @FunctionalInterface
  public interface Content {
    /// @param chain the new layer on its base, as a guest sees it
    void fill(Chain chain) throws IOException;
  }

  /// A precondition that is checked in the commit transaction, under the family's lock.
  @FunctionalInterface
  public interface Check {
    void run(CatalogTx tx);
  }

  /// Creates the snapshot.
  ///
  /// @param base the open chain of the plan's base, which the caller closes
  /// @param check throws to prevent the commit
  public void receive(Plan plan, Sources.@Nullable Opened base, Content content, Check check)
      throws IOException {
    receive(plan, () -> fill(plan, base, content), check);
  }

  /// Like [#receive], for a layer that is complete and durable, and has [Plan#header]. The file is
  /// moved. The caller keeps the base open.
  public void receiveFilled(Plan plan, Path filled, Check check) throws IOException {
    receive(plan, () -> plan.fence().move(filled, plan.fence().staged(plan.file())), check);
  }

  private void receive(Plan plan, Fence.Action fill, Check check) throws IOException {
    UUID family = plan.family();
    UUID active = plan.newDisk() ? plan.disk.activeLayer() : null;
    Received it =
        new Received(plan.disk.id(), plan.layer, active, context.now(), plan.remark.encode());
    operations.inPool(
        plan.poolDir,
        family,
        () -> run(plan.poolDir, family, it, steps -> add(steps, plan, fill, check, it)));
  }

  private void add(Steps steps, Plan plan, Fence.Action fill, Check check, Received it) {
    steps.step("fill", fill::run);
    if (plan.newDisk()) {
      steps.step("overlay", () -> overlay(plan, it.when));
    }
    steps.step("publish", () -> publish(plan));
    addCommit(steps, it, check);
  }

  /// Adds the step that records the new layers, under the lock of the disk's family.
  private void addCommit(Steps steps, Received it, Check check) {
    PoolDirectory poolDir = steps.poolDir();
    if (it.active != null) {
      steps.commit(() -> {
        Published made = Published.of(poolDir, it.layers());
        return tx -> {
          check.run(tx);
          made.insert(tx, poolDir, steps.family());
          commitRemark(tx, it);
        };
      });
      return;
    }
    UUID family = context.read(tx -> tx.disk(it.disk)).map(DiskRow::family).orElse(steps.family());
    steps.commitUnder(
        family,
        () -> {
          Published made = Published.of(poolDir, it.layers());
          return tx -> {
            check.run(tx);
            made.insert(tx, poolDir, Layers.requireDisk(tx, it.disk).family());
            commitRemark(tx, it);
          };
        });
  }

  private static void commitRemark(CatalogTx tx, Received it) {
    SnapshotRow row = tx.snapshotOfLayer(it.layer).orElseThrow();
    PendingRemark.commit(tx, it.remark, Layers.requireDisk(tx, it.disk), row.id(), row.name());
  }

  private static void publish(Plan plan) throws IOException {
    Path active = plan.poolDir.file(PoolDirectory.fileName(plan.disk.activeLayer()));
    if (!plan.newDisk() && Ownership.isPrivileged()) {
      try {
        // The disk's VM reads this layer after a revert.
        Ownership vm = PoolAccess.of(plan.poolDir).successorOf(active);
        if (vm.user() != 0 || vm.group() != 0) {
          vm.giveTo(plan.fence().staged(plan.file()));
        }
      } catch (NoSuchFileException _) {
        // The disk is not locked, and has lost that layer. The pool's ownership applies.
      }
    }
    plan.fence().publish(plan.file());
    LayerFiles.freeze(plan.file());
    Directories.flush(plan.poolDir.folder());
  }

  @Override
  protected void list(Steps steps, Received it) {
    UUID active = it.active;
    steps
        .commitPoint(() -> steps.crashed() && Published.isWhole(steps, it.layers(), this::isKnown))
        .unlessTaken()
        .unlessUsed(() -> isUsed(steps, it))
        .onRollback(null, () -> LayerFiles.undo(steps.fence(), steps.file(it.layer)));
    if (active != null) {
      steps.onRollback(null, () -> LayerFiles.undo(steps.fence(), steps.file(active)));
    }
    if (steps.recovering()) {
      addCommit(steps, it, _ -> {});
    }
  }

  private boolean isKnown(UUID layer) {
    return context.read(tx -> tx.layer(layer)).isPresent();
  }

  /// True if the layer must be kept. Publishing is the last step, so a published layer is complete.
  /// It always contains data, so only its overlay can show that it was used.
  private boolean isUsed(Steps steps, Received it) throws IOException {
    return isKnown(it.layer)
        || (steps.crashed() && Files.exists(steps.file(it.layer)))
        || (it.active == null ? steps.isUsed(it.layer) : LayerUse.of(steps.poolDir(), it.active));
  }

  private void fill(Plan plan, Sources.@Nullable Opened base, Content content) throws IOException {
    try (FileStorage file = plan.fence().createStaged(plan.file(), LockMode.WRITER)) {
      // An incomplete file is discarded, so one flush before publishing is enough.
      file.ignoreFlushes();
      Qcow2Create.create(file, plan.header(context.now()));
      List<Layer> layers = new ArrayList<>();
      try (Qcow2Layer top = MakeDisk.openIn(file)) {
        layers.add(top);
        if (base != null) {
          layers.addAll(base.chain().layers());
        }
        // Not closed: the base is the caller's.
        content.fill(Chain.of(layers));
      }
    }
    LayerFiles.flush(plan.fence().staged(plan.file()));
  }

  private static void overlay(Plan plan, long when) throws IOException {
    DiskRow disk = plan.disk;
    UUID active = disk.activeLayer();
    VarveIdentity own = VarveIdentity.active(active, plan.layer, disk.id(), disk.name(), when + 1);
    try (Qcow2Layer layer = LayerFiles.openToInspect(plan.fence().staged(plan.file()))) {
      LayerFiles.make(
          plan.fence(),
          plan.poolDir.file(PoolDirectory.fileName(active)),
          Overlays.on(plan.poolDir, layer.info(), PoolDirectory.fileName(plan.layer), own));
    }
  }
}
