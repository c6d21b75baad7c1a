// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogConflictException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.internal.Directories;
import io.varve.image.threads.Together;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// The steps of an operation, in the order in which they reach the disk. Each is idempotent, and
/// durable before the next one begins.
///
/// An operation runs all of them. Recovery evaluates one condition ([#commitPoint]), and then
/// either runs the remaining steps or the rollback actions in reverse order.
///
/// An operation on several disks has one list per disk. The lists advance together, and commit in
/// one transaction.
public final class Steps {
  /// The action of a step.
  @FunctionalInterface
  public interface Work {
    void run() throws IOException;
  }

  /// A condition that inspects files and changes nothing.
  @FunctionalInterface
  public interface Condition {
    boolean holds() throws IOException;
  }

  /// Inspects files, and returns the change to make in the metadata.
  @FunctionalInterface
  public interface Look {
    Consumer<CatalogTx> look() throws IOException;
  }

  /// @param name reported to the [io.varve.engine.StepHook]; null for a part of the adjacent step
  /// @param apart runs concurrently with the same step of other disks
  private record Step(@Nullable String name, Work work, boolean apart) {}

  private final Context context;
  private final String operation;
  private final PoolDirectory poolDir;
  private final Intent intent;
  private final boolean recovering;
  private final boolean crashed;
  private final DeletePrecondition precondition;
  private final List<Step> forward = new ArrayList<>();
  private final List<Step> rollback = new ArrayList<>();
  private final List<Closeable> open = new ArrayList<>();
  private int decidedAt;
  private int lastAt;
  private @Nullable Look last;
  private Work settled = () -> {};
  private Runnable failed = () -> {};
  private Condition decided = () -> true;
  private Condition used = () -> false;
  private boolean mayConflict;
  private int inUse;
  private long freed;

  private Steps(
      Context context,
      String operation,
      PoolDirectory poolDir,
      Intent intent,
      boolean recovering,
      boolean crashed) {
    this.context = context;
    this.operation = operation;
    this.poolDir = poolDir;
    this.intent = intent;
    this.recovering = recovering;
    this.crashed = crashed;
    this.precondition = new DeletePrecondition(context, poolDir, recovering);
  }

  /// An empty list for the operation's first run.
  static Steps of(Context context, String operation, PoolDirectory poolDir, Intent intent) {
    return new Steps(context, operation, poolDir, intent, false, false);
  }

  /// An empty list for the recovery of an operation that was interrupted or failed.
  static Steps ofRecovery(
      Context context, String operation, PoolDirectory poolDir, Intent intent, boolean crashed) {
    return new Steps(context, operation, poolDir, intent, true, crashed);
  }

  public PoolDirectory poolDir() {
    return poolDir;
  }

  /// The arguments as the journal stores them.
  public Args args() {
    return intent.args();
  }

  public UUID family() {
    return intent.family();
  }

  /// The fence of the family's lock, through which steps publish and delete files.
  public Fence fence() {
    return Fence.of(poolDir, family());
  }

  /// The intents of all disks of the operation.
  public IntentGroup group() {
    return new IntentGroup(context, intent);
  }

  /// True during recovery.
  public boolean recovering() {
    return recovering;
  }

  /// True if the operation's process died or lost its lock. Recovery then prefers to complete it.
  public boolean crashed() {
    return crashed;
  }

  public Path file(UUID layer) {
    return poolDir.file(PoolDirectory.fileName(layer));
  }

  /// The number of layers that [#relabelUnlessOpen] skipped.
  public int inUse() {
    return inUse;
  }

  /// The bytes that deleting files has freed.
  public long freed() {
    return freed;
  }

  /// Sets the first action of recovery, such as repairing an image or waiting for a VM.
  public Steps beforeRecovery(Work work) {
    settled = work;
    return this;
  }

  /// Closes a file when the steps end, also after a failure. Its data is durable by then, so close
  /// errors are ignored.
  public void closeLater(Closeable file) {
    open.add(file);
  }

  /// Sets an action that runs between a failure and its recovery. Recovery opens its own connection
  /// to a VM, and some VMs accept only one.
  public Steps onFailure(Runnable work) {
    failed = work;
    return this;
  }

  void fail() {
    failed.run();
  }

  /// Marks the commit point. Recovery resumes with the next step if the condition holds, and rolls
  /// back otherwise. Without a commit point it resumes with the first step.
  public Steps commitPoint(Condition condition) {
    decidedAt = forward.size();
    decided = condition;
    return this;
  }

  /// Makes recovery roll back if a name that the operation assigns has been taken meanwhile.
  public Steps unlessTaken() {
    mayConflict = true;
    return this;
  }

  public Steps step(@Nullable String name, Work work) {
    forward.add(new Step(name, work, false));
    return this;
  }

  /// Adds a step that runs concurrently for all disks. It must not use the metadata, and must lock
  /// any file that disks share.
  public Steps parallelStep(@Nullable String name, Work work) {
    forward.add(new Step(name, work, true));
    return this;
  }

  /// Adds a rollback action. They run in reverse order.
  public Steps onRollback(@Nullable String name, Work work) {
    rollback.addFirst(new Step(name, work, false));
    return this;
  }

  /// Skips the rollback if the condition holds, because what the operation created has been used.
  /// The operation had then finished, and the metadata log was restored from an older copy.
  public Steps unlessUsed(Condition condition) {
    used = condition;
    return this;
  }

  /// Updates the identities in the headers of frozen layers, each with one sector write.
  ///
  /// @param undo restores the previous identity
  public Steps relabel(
      String name,
      List<UUID> layers,
      UnaryOperator<VarveIdentity> change,
      UnaryOperator<VarveIdentity> undo) {
    return relabel(name, layers, change, undo, false);
  }

  /// Like [#relabel], for a single update that is the commit point and needs no rollback.
  public Steps relabel(String name, UUID layer, UnaryOperator<VarveIdentity> change) {
    return relabel(name, List.of(layer), change, UnaryOperator.identity());
  }

  /// Like [#relabel], but skips layers that are open in another process, damaged or missing.
  public Steps relabelUnlessOpen(
      String name,
      List<UUID> layers,
      UnaryOperator<VarveIdentity> change,
      UnaryOperator<VarveIdentity> undo) {
    return relabel(name, layers, change, undo, true);
  }

  private Steps relabel(
      String name,
      List<UUID> layers,
      UnaryOperator<VarveIdentity> change,
      UnaryOperator<VarveIdentity> undo,
      boolean mayBeInUse) {
    HeaderUpdate relabel = new HeaderUpdate(context, poolDir, family(), layers, mayBeInUse);
    step(null, relabel::begin).onRollback(null, relabel::end);
    for (UUID layer : layers) {
      step(name, () -> relabel.to(layer, change)).onRollback(name, () -> relabel.back(layer, undo));
    }
    return step(
            null,
            () -> {
              relabel.end();
              inUse += relabel.inUse();
            })
        .onRollback(null, relabel::begin);
  }

  /// Returns true if the layer's file exists and has its identity.
  public boolean exists(UUID layer) throws IOException {
    return DeletePrecondition.isLayer(file(layer), layer);
  }

  /// Returns true if the layer's header already has this update.
  public boolean hasIdentity(UUID layer, UnaryOperator<VarveIdentity> change) throws IOException {
    return exists(layer)
        && LayerFiles.identity(file(layer))
            .filter(own -> own.equals(change.apply(own)))
            .isPresent();
  }

  /// Deletes a layer's file if it is still the intended one ([DeletePrecondition]). If a process
  /// has it open, which may be the disk's VM, the operation fails and its intent stays.
  ///
  /// @param active whether it was a disk's active layer
  public Steps unlink(String name, Path file, UUID layer, boolean active) {
    return step(
        name,
        () -> {
          if (precondition.mayDelete(file, layer, active)) {
            freed += LayerFiles.delete(fence(), file);
          }
        });
  }

  /// Like [#unlink], for retired layers whose readers continue with their open files. The order
  /// does not matter, so the folder is flushed once.
  public Steps unlinkUnderReaders(String name, List<UUID> layers) {
    for (UUID layer : layers) {
      step(
          name,
          () -> {
            if (mayDelete(layer, false)) {
              fence().delete(file(layer));
            }
          });
    }
    return step(null, () -> Directories.flush(poolDir.folder()));
  }

  /// Returns true if [#unlink] would delete the file, and no process has written to it after a
  /// crash.
  public boolean mayDelete(UUID layer, boolean active) throws IOException {
    return precondition.mayDelete(file(layer), layer, active) && !(recovering && isUsed(layer));
  }

  /// Returns true if an unlisted file reads the layer, or a process writes to it.
  public boolean isUsed(UUID layer) throws IOException {
    return Files.exists(file(layer)) && precondition.isUsed(file(layer), layer);
  }

  /// Replaces the file of one layer with that of another, keeping its mode. A foreign file with
  /// that name is moved to `set-aside`.
  public Steps rename(String name, UUID from, UUID to) {
    return step(
        name,
        () -> {
          if (Files.exists(file(from))) {
            replace(file(from), file(to), to);
          }
        });
  }

  private void replace(Path from, Path to, UUID layer) throws IOException {
    if (DeletePrecondition.isLayer(to, layer)
        && LayerFiles.identity(to).equals(LayerFiles.identity(from))) {
      // An interrupted rename has left the file with both names.
      Directories.flush(poolDir.folder());
      fence().delete(from);
      return;
    }
    if (DeletePrecondition.isLayer(to, layer)) {
      Fence.setMode(from, Files.getPosixFilePermissions(to));
    } else {
      boolean active =
          LayerFiles.identity(from)
              .filter(own -> own.role() == VarveIdentity.Role.ACTIVE)
              .isPresent();
      Fence.setWritable(from, active);
      if (Files.exists(to)) {
        new SetAside(poolDir).take(to);
      }
    }
    fence().replace(from, to);
  }

  /// Adds a newly frozen layer to the chain index.
  public Steps frozen(UUID layer) {
    AtomicReference<@Nullable UUID> parent = new AtomicReference<>();
    return step(
            null,
            () ->
                parent.set(context.read(tx -> tx.layer(layer)).map(LayerRow::parent).orElse(null)))
        .parallelStep(
            null, () -> new ChainIndexes(context).frozen(poolDir, family(), layer, parent.get()));
  }

  /// Removes layers from the chain index that are deleted, or whose state is unknown.
  public Steps lost(List<UUID> layers) {
    return step(null, () -> new ChainIndexes(context).lost(poolDir, family(), layers));
  }

  /// Sets the final transaction, which also deletes the intent.
  public Steps commit(Consumer<CatalogTx> change) {
    return commit(() -> change);
  }

  /// Like [#commit(Look)], for an operation that does not hold the lock of the family that it
  /// changes. Recovery does not wait for that lock; the next operation retries.
  public Steps commitUnder(UUID other, Look prepare) {
    return step(
        "commit",
        () -> {
          PoolLocks locks = context.locks();
          try (PoolLocks.Held held =
              recovering ? locks.tryExclusive(poolDir, other) : locks.exclusive(poolDir, other)) {
            if (held == null) {
              throw new BusyException(
                  ProblemCode.BUSY,
                  "another Varve process is using the disk that '" + operation + "' belongs to",
                  "Wait until it has finished, then try again.");
            }
            Consumer<CatalogTx> change = prepare.look();
            context.write(tx -> {
              change.accept(tx);
              tx.deleteIntent(intent.id());
            });
          }
        });
  }

  /// Like [#commit(Consumer)], and inspects the finished files first.
  public Steps commit(Look prepare) {
    last = prepare;
    lastAt = forward.size();
    return this;
  }

  /// Runs the lists of one operation: each step on all disks before the next step.
  static void run(List<Steps> all) throws IOException {
    try {
      runFrom(all, 0);
    } finally {
      all.forEach(Steps::close);
    }
  }

  private static void runFrom(List<Steps> all, int first) throws IOException {
    inLockstep(all, steps -> steps.forward.subList(first, steps.end()));
    commitAll(all.stream().filter(steps -> steps.last != null).toList());
    inLockstep(all, steps -> steps.forward.subList(steps.end(), steps.forward.size()));
  }

  /// The index of the step that follows the final transaction.
  private int end() {
    return last == null ? forward.size() : lastAt;
  }

  private static void inLockstep(List<Steps> all, Function<Steps, List<Step>> part)
      throws IOException {
    int most = all.stream().mapToInt(steps -> part.apply(steps).size()).max().orElse(0);
    for (int i = 0; i < most; i++) {
      try (Together apart = new Together()) {
        for (Steps steps : all) {
          List<Step> own = part.apply(steps);
          if (i < own.size()) {
            steps.take(own.get(i), all.size() > 1 ? apart : null);
          }
        }
        apart.end();
      }
    }
  }

  private static void commitAll(List<Steps> all) throws IOException {
    if (all.isEmpty()) {
      return;
    }
    Context context = all.getFirst().context;
    context.step(all.getFirst().operation, "commit");
    List<Consumer<CatalogTx>> changes = new ArrayList<>();
    for (Steps steps : all) {
      changes.add(Objects.requireNonNull(steps.last).look());
    }
    context.write(tx -> {
      for (int i = 0; i < changes.size(); i++) {
        changes.get(i).accept(tx);
        tx.deleteIntent(all.get(i).intent.id());
      }
    });
  }

  private void close() {
    for (Closeable file : open) {
      try {
        file.close();
      } catch (IOException _) {
        // At worst clusters are leaked, which a repair reclaims.
      }
    }
    open.clear();
  }

  void recover() throws IOException {
    try {
      settled.run();
      rollForwardOrBack();
    } finally {
      close();
    }
  }

  private void rollForwardOrBack() throws IOException {
    if (decided.holds()) {
      try {
        runFrom(List.of(this), decidedAt);
        return;
      } catch (CatalogConflictException e) {
        if (!mayConflict) {
          throw e;
        }
        close();
      }
    }
    if (!used.holds()) {
      for (Step step : rollback) {
        take(step);
      }
    }
    context.write(tx -> tx.deleteIntent(intent.id()));
  }

  private void take(Step step) throws IOException {
    take(step, null);
  }

  /// @param others the running steps of other disks; null for an operation on one disk
  private void take(Step step, @Nullable Together others) throws IOException {
    if (step.name != null) {
      context.step(operation, step.name);
    }
    if (step.apart && others != null) {
      others.begin(Fence.inheriting(step.work::run)::run);
    } else {
      step.work.run();
    }
  }
}
