// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.internal.access.open.LayerUse;
import io.varve.engine.internal.access.open.Published;
import io.varve.engine.internal.disk.core.InsideTree.State;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.image.chain.Chain;
import io.varve.image.diff.internal.DiffOp;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;

/// Imports an image with internal snapshots, or a backing chain, as a disk with storage snapshots.
/// All layers are written under temporary names and then published, the active layer last.
public final class ImportTree extends StepListOperation<ImportTree.Imported> {

  /// @param layers parents before children, with the active layer last
  record Imported(UUID disk, List<UUID> layers) {}

  private final CopySource copies;

  public ImportTree(Context context, Journal journal) {
    super("disk-import", Imported.class, context, journal);
    this.copies = new CopySource(context);
  }

  @Override
  public boolean makesFamily() {
    return true;
  }

  /// Imports the image. The caller holds the lock of the plan's family and has checked the name.
  ///
  /// @param plan the new disk. Its layer ID is used for the root layer, which identifies the family
  public CopySource.Copied make(MakeDisk.Plan plan, Qcow2Layer image) throws IOException {
    List<State> states = InsideTree.of(context, image, plan.layer());
    return make(plan, states, Overlays.shape(plan.poolDir(), image.info(), image.size()));
  }

  /// Like [#make(MakeDisk.Plan, Qcow2Layer)], for a chain.
  public CopySource.Copied make(MakeDisk.Plan plan, Chain chain) throws IOException {
    List<State> states = InsideTree.ofChain(context, chain, plan.layer());
    return make(plan, states, Overlays.shape(plan.poolDir(), chain.size()));
  }

  private CopySource.Copied make(MakeDisk.Plan plan, List<State> states, Qcow2CreateOptions shape)
      throws IOException {
    FreeSpaceGuard space = FreeSpaceGuard.in(context, plan.poolDir().folder());
    space.require("the import", need(space, states));
    Imported it = new Imported(plan.disk(), states.stream().map(State::layer).toList());
    long[] copied = new long[1];
    run(
        plan.poolDir(),
        plan.family(),
        it,
        steps -> {
          for (State state : states) {
            steps.step("fill", () -> copied[0] += fill(steps, state, options(plan, shape, state)));
          }
          steps.step("publish", () -> publish(steps, states));
        });
    return new CopySource.Copied(copied[0], 0, Math.max(0, shape.size() - copied[0]));
  }

  /// Once the active layer is published, the disk is complete. Recovery then never deletes it,
  /// either after a crash or from an older copy of the metadata log.
  @Override
  protected void list(Steps steps, Imported it) {
    UUID active = it.layers.getLast();
    steps
        .commitPoint(() -> steps.crashed() && Published.isWhole(steps, it.layers, _ -> false))
        .unlessTaken()
        .unlessUsed(() ->
            steps.crashed()
                && (Files.exists(steps.file(active))
                    || LayerUse.ofDisks(context, steps.poolDir(), it.layers, List.of(it.disk))));
    for (UUID layer : it.layers) {
      steps.onRollback(null, () -> LayerFiles.undo(steps.fence(), steps.file(layer)));
    }
    steps.commit(() -> {
      Published made = Published.of(steps.poolDir(), it.layers);
      return tx -> made.insert(tx, steps.poolDir(), steps.family());
    });
  }

  private static long need(FreeSpaceGuard space, List<State> states) throws IOException {
    long bytes = 0;
    for (State state : states) {
      State parent = state.parent();
      bytes +=
          parent == null
              ? CopyNeed.of(space, state.view())
              : CopyNeed.with(
                  DiffOp.total(InsideTree.between(parent.view(), state.view())).dataBytes());
    }
    return bytes;
  }

  private static void publish(Steps steps, List<State> states) throws IOException {
    for (State state : states) {
      Path file = steps.file(state.layer());
      steps.fence().publish(file);
      if (!state.active()) {
        LayerFiles.freeze(file);
      }
    }
    Directories.flush(steps.poolDir().folder());
  }

  private static Qcow2CreateOptions options(
      MakeDisk.Plan plan, Qcow2CreateOptions shape, State state) {
    UUID base = state.parentLayer();
    VarveIdentity own =
        VarveIdentity.active(state.layer(), base, plan.disk(), plan.name(), state.when());
    Qcow2CreateOptions options =
        shape
            .withSize(state.view().size())
            .withIdentity(
                state.active() ? own : own.asSnapshot(state.name(), state.id(), state.when()));
    return base == null
        ? options
        : options.withBacking(Overlays.reference(PoolDirectory.fileName(base)));
  }

  /// Returns the bytes that were copied.
  private long fill(Steps steps, State state, Qcow2CreateOptions options) throws IOException {
    try (FileStorage file =
        steps.fence().createStaged(steps.file(state.layer()), LockMode.WRITER)) {
      Qcow2Create.create(file, options);
      try (Qcow2Layer layer = MakeDisk.openIn(file)) {
        State parent = state.parent();
        String phase = state.active() ? "import" : "import " + state.name();
        return copies.onto(parent == null ? null : parent.view(), state.view(), layer, phase);
      }
    }
  }
}
