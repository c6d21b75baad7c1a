// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.internal.access.drift.FormerFiles;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.access.open.Published;
import io.varve.engine.internal.disk.core.CopySource;
import io.varve.engine.internal.disk.core.MakeDisk;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Exposure;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolAccess;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.pool.UnknownReaders;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.SwitchOrder;
import io.varve.image.BackingReference;
import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.diff.internal.DiffApplier;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileCopy;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/// Moves the disks of a VM into a pool (ADR 47).
///
/// 1. Every layer gets its name in the pool, as a copy or as a hard link. The memory of libvirt's
///    snapshots is copied. No source file changes.
/// 2. The VM switches to the new active layers. This is the commit point of each disk.
/// 3. The linked files, which the VM now only reads, get their headers and lose their old names.
public final class AdoptVmDisks extends StepListOperation<VmDiskPlan> {
  private final VmConnector connector;

  public AdoptVmDisks(Context context, Journal journal, VmConnector connector) {
    super("vm-adopt", VmDiskPlan.class, context, journal);
    this.connector = connector;
  }

  @Override
  public boolean makesFamily() {
    return true;
  }

  @Override
  public boolean reachesOut() {
    return true;
  }

  /// Adopts them, under the locks of [VmScan#families]. Closes the session and the scan.
  public void adopt(PoolDirectory poolDir, VmSession session, VmScan scan) throws IOException {
    List<VmDiskPlan> plans = scan.items().stream().map(VmScan.Item::plan).toList();
    runAll(
        this,
        plans.stream().map(plan -> part(poolDir, plan.family(), plan)).toList(),
        first -> {
          first.onFailure(session::close).closeLater(scan);
          for (VmScan.Item item : scan.items()) {
            for (VmDiskPlan.Frozen layer : item.plan().layers()) {
              first.step(
                  layer.moved() ? "link" : "copy", () -> bring(poolDir, session, item, layer));
            }
            first.step("overlay", () -> createActive(poolDir, item, scan.isRunning()));
          }
          for (ForeignMemory memory : scan.memories()) {
            Path top = scan.items().getFirst().tree().top().file();
            first.step(
                "memory",
                () -> ForeignSnapshots.saveMemory(context, poolDir, session, memory, top));
          }
          first.step(null, () -> Directories.flush(poolDir.folder()));
          for (VmScan.Item item : scan.items()) {
            if (item.plan().mirrored()) {
              Handover handover = item.plan().handover(context, poolDir);
              first.step("mirror", () -> handover.copy(session, isShallow(item)));
            }
          }
          switchAll(first, session, plans, scan.isRunning());
          first.step(null, session::close);
        });
    for (VmDiskPlan plan : plans) {
      Exposure.closeAdopted(context, poolDir, plan.family());
    }
  }

  private void switchAll(Steps steps, VmSession session, List<VmDiskPlan> plans, boolean running) {
    List<NewLayer> overlays =
        plans.stream()
            .filter(plan -> !plan.mirrored())
            .map(plan -> plan.handover(context, steps.poolDir()).asLayer(plan.active()))
            .toList();
    if (!overlays.isEmpty()) {
      steps.step(
          "switch",
          () -> {
            if (running) {
              session.vm().switchTo(overlays, new SwitchOrder(false, null, null));
            } else {
              session.vm().moved(overlays);
            }
          });
    }
    for (VmDiskPlan plan : plans) {
      if (plan.mirrored() || !running) {
        steps.step(
            "pivot", () -> plan.handover(context, steps.poolDir()).complete(session, running));
      }
    }
  }

  private String domain(VmSession session) throws IOException {
    String address = connector.catalog().require(session.name()).guestAddress();
    return address.substring(address.indexOf(':') + 1);
  }

  private static Path file(PoolDirectory poolDir, UUID layer) {
    return poolDir.file(PoolDirectory.fileName(layer));
  }

  private static @Nullable BackingReference backing(@Nullable UUID parent) {
    return parent == null ? null : Overlays.reference(PoolDirectory.fileName(parent));
  }

  private void bring(
      PoolDirectory poolDir, VmSession session, VmScan.Item item, VmDiskPlan.Frozen layer)
      throws IOException {
    Fence fence = Fence.of(poolDir, item.plan().family());
    Path target = file(poolDir, layer.id());
    if (layer.moved()) {
      if (!fence.addName(layer.file(), target)) {
        throw AdoptScan.refused(
            layer.file(),
            "it cannot be linked into " + poolDir.folder(),
            "Run Varve as the file's owner, and with both directories on one mount. Or copy the disks, adding any --exclude: varve vm adopt %s --pool %s --copy"
                .formatted(ShellWord.of(domain(session)), poolDir.row().name()));
      }
      return;
    }
    SourceImage image = item.tree().image(layer.file());
    VarveIdentity identity = item.plan().identity(layer);
    String phase = "copy " + item.plan().name() + "@" + layer.snapshot();
    try (FileStorage file = fence.createStaged(target, LockMode.WRITER)) {
      PoolAccess.of(poolDir).successorOf(item.tree().top().file()).giveTo(file.path());
      FileCopy.inheritAttributes(layer.file(), file);
      if (image.needsConversion() == null) {
        LayerTransfer.copy(context, image.storage(), file, phase);
        try (Qcow2Layer copy = MakeDisk.openIn(file)) {
          copy.setBackingAndIdentity(backing(layer.parent()), identity);
        }
      } else {
        Chain content = image.view(layer.internalId());
        Qcow2Create.create(file, options(Overlays.shape(poolDir, content.size()), identity));
        try (Qcow2Layer copy = MakeDisk.openIn(file)) {
          new CopySource(context).onto(view(item, layer.parent()), content, copy, phase);
        }
      }
      file.flush();
    }
    fence.publish(target);
  }

  private static @Nullable Chain view(VmScan.Item item, @Nullable UUID id) throws IOException {
    if (id == null) {
      return null;
    }
    if (id.equals(item.plan().base())) {
      return Objects.requireNonNull(item.base()).image().view(null);
    }
    VmDiskPlan.Frozen layer = item.plan().layer(id);
    return item.tree().image(layer.file()).view(layer.internalId());
  }

  private static Qcow2CreateOptions options(Qcow2CreateOptions shape, VarveIdentity identity) {
    BackingReference backing = backing(identity.parentId());
    return (backing == null ? shape : shape.withBacking(backing)).withIdentity(identity);
  }

  /// True if the active layer's parent has the content of the top file's backing file.
  private static boolean isShallow(VmScan.Item item) {
    UUID parent = item.plan().parent();
    return parent != null
        && (parent.equals(item.plan().base())
            || !item.plan().layer(parent).file().equals(item.tree().top().file()));
  }

  private static void createActive(PoolDirectory poolDir, VmScan.Item item, boolean running)
      throws IOException {
    VmDiskPlan plan = item.plan();
    SourceImage top = item.tree().top();
    Qcow2Layer asItIs = top.needsConversion() == null ? top.qcow2() : null;
    Qcow2CreateOptions shape =
        asItIs == null
            ? Overlays.shape(poolDir, top.size())
            : Overlays.shape(poolDir, asItIs.info(), top.size());
    VarveIdentity identity =
        VarveIdentity.active(plan.active(), plan.parent(), plan.disk(), plan.name(), plan.when());
    Path file = file(poolDir, plan.active());
    Fence fence = Fence.of(poolDir, plan.family());
    // A running VM carries its dirty bitmaps over by itself.
    LayerFiles.make(fence, file, options(shape, identity), top.file(), running ? null : asItIs);
    Chain parent = plan.mirrored() && !isShallow(item) ? view(item, plan.parent()) : null;
    if (parent != null) {
      // QEMU copies with the backing file detached, and may skip what then reads as zeros.
      try (Qcow2Layer layer = LayerFiles.openForWriting(file)) {
        List<Layer> layers = new ArrayList<>(parent.layers());
        layers.addFirst(layer);
        DiffApplier.zero(Chain.of(layers), 0, layer.size());
        layer.flush();
      }
    }
  }

  @Override
  protected void list(Steps steps, VmDiskPlan plan) {
    PoolDirectory poolDir = steps.poolDir();
    Handover handover = plan.handover(context, poolDir);
    AtomicReference<Handover.Outcome> found = new AtomicReference<>(Handover.Outcome.SWITCHED);
    steps
        .beforeRecovery(() -> found.set(handover.settle(connector)))
        .onRollback(null, () -> ForeignSnapshots.discardMemory(context, poolDir, plan.disk()))
        .onRollback("undo", () -> undo(steps, plan, found.get()))
        .commitPoint(() -> !isUsed(steps, plan) && isCommitted(steps, plan, found.get()))
        .unlessUsed(() -> isUsed(steps, plan))
        .step("define", () -> handover.updateDefinition(connector));
    for (VmDiskPlan.Frozen layer : plan.moved()) {
      steps.step("mark", () -> mark(steps.file(layer.id()), plan.identity(layer)));
    }
    for (VmDiskPlan.Frozen layer : plan.moved()) {
      steps.step("unlink", () -> unlink(steps, layer));
    }
    steps
        .step(
            "freeze",
            () -> {
              for (VmDiskPlan.Frozen layer : plan.layers()) {
                LayerFiles.freeze(steps.file(layer.id()));
              }
            })
        .commit(() -> {
          Published adopted = Published.of(poolDir, plan.ids());
          return tx -> {
            adopted.insert(tx, poolDir, plan.family());
            FormerFiles.add(tx, poolDir.row().id(), plan.disk(), plan.source());
            for (VmDiskPlan.Frozen layer : plan.layers()) {
              if (PoolDirectory.layerOf(layer.file()).isEmpty()) {
                FormerFiles.add(tx, poolDir.row().id(), plan.disk(), layer.file());
              }
            }
            for (VmDiskPlan.Frozen layer : plan.layers()) {
              RemarkRow.empty(layer.snapshotId(), plan.disk())
                  .withDescription(layer.description())
                  .store(tx, poolDir.row().id());
            }
          };
        });
  }

  /// True if the adoption had finished, and the metadata log was restored from an older copy.
  private boolean isUsed(Steps steps, VmDiskPlan plan) throws IOException {
    return steps.crashed()
        && UnknownReaders.of(context, steps.poolDir()).goOnFrom(plan.ids(), List.of(plan.disk()));
  }

  /// The files also prove a switch, in case the domain was edited or undefined afterwards.
  private static boolean isCommitted(Steps steps, VmDiskPlan plan, Handover.Outcome found)
      throws IOException {
    if (!steps.exists(plan.active())) {
      return false;
    }
    if (found == Handover.Outcome.SWITCHED) {
      return true;
    }
    for (VmDiskPlan.Frozen layer : plan.moved()) {
      if (steps.exists(layer.id())) {
        return true;
      }
    }
    try (Qcow2Layer active = LayerFiles.openToInspect(steps.file(plan.active()))) {
      return !plan.mirrored() && FileFacts.holdsAnything(active);
    }
  }

  private static void mark(Path file, VarveIdentity identity) throws IOException {
    if (!LayerFiles.isLayer(file, identity.layerId())) {
      try (Qcow2Layer layer = LayerFiles.openFilling(file)) {
        layer.setBackingAndIdentity(backing(identity.parentId()), identity);
      }
    }
  }

  private static void unlink(Steps steps, VmDiskPlan.Frozen layer) throws IOException {
    if (Fence.isSameFile(layer.file(), steps.file(layer.id()))) {
      steps.fence().delete(layer.file());
      Directories.flush(LayerFiles.folderOf(layer.file()));
    }
  }

  private static void undo(Steps steps, VmDiskPlan plan, Handover.Outcome found)
      throws IOException {
    boolean mayHaveWrites = plan.mirrored() && found.mayHaveWrittenTarget();
    for (UUID id : plan.ids().reversed()) {
      Path file = steps.file(id);
      boolean linked = plan.moved().stream().anyMatch(layer -> layer.id().equals(id));
      if (!Files.exists(file)) {
        steps.fence().discardStaged(file);
      } else if (mayHaveWrites || (linked && !Fence.isSameFile(plan.layer(id).file(), file))) {
        new SetAside(steps.poolDir()).take(file);
      } else {
        LayerFiles.undo(steps.fence(), file);
      }
    }
  }
}
