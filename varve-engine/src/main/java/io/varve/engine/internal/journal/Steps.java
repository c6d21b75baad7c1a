// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.journal;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogConflictException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.Fence;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.PoolLocks;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.SetAside;
import io.varve.engine.internal.pool.SideMaps;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.Directories;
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

/// The steps of a verb, in the order in which they reach the disk. Each is durable before the next
/// one begins, and can be repeated.
///
/// A verb runs them all. Recovery asks one question ([#decided]) and goes forward from there, or
/// takes back what can be taken back, the last step first.
///
/// A verb on several disks has a list for each. They run side by side, and the last change of the
/// catalog is one transaction for all.
public final class Steps {
  /// What a step does.
  @FunctionalInterface
  public interface Work {
    void run() throws IOException;
  }

  /// Asks files; changes nothing.
  @FunctionalInterface
  public interface Question {
    boolean isSo() throws IOException;
  }

  /// Looks at files, and returns what the catalog is to learn of them.
  @FunctionalInterface
  public interface Look {
    Consumer<CatalogTx> look() throws IOException;
  }

  /// @param name as a [io.varve.engine.StepHook] hears it; null for what belongs to its neighbour
  /// @param apart from the same step of other disks
  private record Step(@Nullable String name, Work work, boolean apart) {}

  private final Context context;
  private final String verb;
  private final PoolSite site;
  private final Intent intent;
  private final boolean recovering;
  private final boolean crashed;
  private final Proof proof;
  private final List<Step> forward = new ArrayList<>();
  private final List<Step> back = new ArrayList<>();
  private final List<Closeable> open = new ArrayList<>();
  private int decidedAt;
  private int lastAt;
  private @Nullable Look last;
  private Work settled = () -> {};
  private Runnable failed = () -> {};
  private Question decided = () -> true;
  private Question used = () -> false;
  private boolean mayClash;
  private int inUse;
  private long freed;

  private Steps(
      Context context,
      String verb,
      PoolSite site,
      Intent intent,
      boolean recovering,
      boolean crashed) {
    this.context = context;
    this.verb = verb;
    this.site = site;
    this.intent = intent;
    this.recovering = recovering;
    this.crashed = crashed;
    this.proof = new Proof(context, site, recovering);
  }

  /// Of a verb's own run.
  static Steps of(Context context, String verb, PoolSite site, Intent intent) {
    return new Steps(context, verb, site, intent, false, false);
  }

  /// Of a verb that was cut short, or failed.
  static Steps ofRecovery(
      Context context, String verb, PoolSite site, Intent intent, boolean crashed) {
    return new Steps(context, verb, site, intent, true, crashed);
  }

  public PoolSite site() {
    return site;
  }

  /// The intent as the journal has it.
  public Args args() {
    return intent.args();
  }

  public UUID family() {
    return intent.family();
  }

  /// The fence of the family's lock, through which steps publish and delete files.
  public Fence fence() {
    return Fence.of(site, family());
  }

  /// All disks of a verb on several.
  public Group group() {
    return new Group(context, intent);
  }

  /// True if this is not the verb's own run.
  public boolean recovering() {
    return recovering;
  }

  /// True for recovery after the verb's program died: then a verb is rather finished than undone.
  public boolean crashed() {
    return crashed;
  }

  public Path file(UUID layer) {
    return site.file(PoolSite.fileName(layer));
  }

  /// Layers that [#relabelFree] left as they are, because a program has them open.
  public int inUse() {
    return inUse;
  }

  /// Bytes that the store got back.
  public long freed() {
    return freed;
  }

  /// What recovery does before it asks anything: it repairs an image, or waits for a VM.
  public Steps settled(Work work) {
    settled = work;
    return this;
  }

  /// Closes a file once the steps have ended, however they did. What was written is durable by
  /// then, so that a close that fails is no failure of the verb.
  public void closeLater(Closeable file) {
    open.add(file);
  }

  /// What comes before recovery where the verb fails. Recovery asks a VM by a connection of its
  /// own, and some VMs have room for one.
  public Steps onFailure(Runnable work) {
    failed = work;
    return this;
  }

  void fail() {
    failed.run();
  }

  /// Here the verb is decided. Recovery goes on with the next step if the answer is yes, else back.
  /// Without a question it goes on with the first step.
  public Steps decided(Question question) {
    decidedAt = forward.size();
    decided = question;
    return this;
  }

  /// Recovery goes back as well where a name that the verb gives was taken in between.
  public Steps unlessTaken() {
    mayClash = true;
    return this;
  }

  public Steps step(@Nullable String name, Work work) {
    forward.add(new Step(name, work, false));
    return this;
  }

  /// A step that runs at the same time as that of other disks. It works on files alone, and locks
  /// those that disks share.
  public Steps stepApart(@Nullable String name, Work work) {
    forward.add(new Step(name, work, true));
    return this;
  }

  /// How recovery takes back the step before this.
  public Steps undone(@Nullable String name, Work work) {
    back.addFirst(new Step(name, work, false));
    return this;
  }

  /// Nothing is taken back where the answer is yes: what the verb made was used since. Then the
  /// verb had its end, and the books come from a copy that is older than that.
  public Steps unlessUsed(Question question) {
    used = question;
    return this;
  }

  /// Changes what frozen layers say of themselves, each in one sector.
  ///
  /// @param undo for what they said before
  public Steps relabel(
      String name,
      List<UUID> layers,
      UnaryOperator<VarveIdentity> change,
      UnaryOperator<VarveIdentity> undo) {
    return relabel(name, layers, change, undo, false);
  }

  /// As [#relabel], for one layer whose change decides the verb: there is nothing to take back.
  public Steps relabel(String name, UUID layer, UnaryOperator<VarveIdentity> change) {
    return relabel(name, List.of(layer), change, UnaryOperator.identity());
  }

  /// As [#relabel], but leaves alone what a program has open.
  public Steps relabelFree(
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
    Relabel relabel = new Relabel(new SideMaps(context), site, family(), layers, mayBeInUse);
    step(null, relabel::begin).undone(null, relabel::end);
    for (UUID layer : layers) {
      step(name, () -> relabel.to(layer, change)).undone(name, () -> relabel.back(layer, undo));
    }
    return step(
            null,
            () -> {
              relabel.end();
              inUse += relabel.inUse();
            })
        .undone(null, relabel::begin);
  }

  /// True if the file of a layer is there, and is that layer.
  public boolean isThere(UUID layer) throws IOException {
    return Proof.isLayer(file(layer), layer);
  }

  /// True if the layer says of itself already what this change makes it say.
  public boolean says(UUID layer, UnaryOperator<VarveIdentity> change) throws IOException {
    return isThere(layer)
        && LayerFiles.identity(file(layer))
            .filter(own -> own.equals(change.apply(own)))
            .isPresent();
  }

  /// Deletes the file of a layer, if it is still the one that was meant ([Proof]). Where a program
  /// uses it, the verb ends here and its intent stays: that program may be the disk's VM.
  ///
  /// @param active whether the layer took the writes of a disk
  public Steps unlink(String name, Path file, UUID layer, boolean active) {
    return step(
        name,
        () -> {
          if (proof.mayGo(file, layer, active)) {
            freed += LayerFiles.delete(fence(), file);
          }
        });
  }

  /// As [#unlink], for retired layers whose readers go on with the files that they have open. They
  /// need no order among themselves: the folder is flushed once.
  public Steps unlinkUnderReaders(String name, List<UUID> layers) {
    for (UUID layer : layers) {
      step(
          name,
          () -> {
            if (mayGo(layer, false)) {
              fence().delete(file(layer));
            }
          });
    }
    return step(null, () -> Directories.flush(site.folder()));
  }

  /// True if [#unlink] would delete the file, and no program writes to it after a crash.
  public boolean mayGo(UUID layer, boolean active) throws IOException {
    return proof.mayGo(file(layer), layer, active) && !(recovering && isUsed(layer));
  }

  /// True if a file that the catalog does not know reads the layer, or a program writes to it.
  public boolean isUsed(UUID layer) throws IOException {
    return Files.exists(file(layer)) && proof.isUsed(file(layer), layer);
  }

  /// Gives the file of one layer the place and the mode of another one's. A stranger's file that
  /// lies there is set aside.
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
    if (Proof.isLayer(to, layer) && LayerFiles.identity(to).equals(LayerFiles.identity(from))) {
      // An interrupted rename has left the file with both names.
      Directories.flush(site.folder());
      fence().delete(from);
      return;
    }
    if (Proof.isLayer(to, layer)) {
      Fence.setMode(from, Files.getPosixFilePermissions(to));
    } else {
      boolean active =
          LayerFiles.identity(from)
              .filter(own -> own.role() == VarveIdentity.Role.ACTIVE)
              .isPresent();
      Fence.setWritable(from, active);
      if (Files.exists(to)) {
        new SetAside(site).take(to);
      }
    }
    fence().replace(from, to);
  }

  /// The side file learns of a layer that was frozen.
  public Steps frozen(UUID layer) {
    AtomicReference<@Nullable UUID> parent = new AtomicReference<>();
    return step(
            null,
            () ->
                parent.set(context.read(tx -> tx.layer(layer)).map(LayerRow::parent).orElse(null)))
        .stepApart(null, () -> new SideMaps(context).frozen(site, family(), layer, parent.get()));
  }

  /// The side file learns that layers are gone, or that it is not known what became of them.
  public Steps lost(List<UUID> layers) {
    return step(null, () -> new SideMaps(context).lost(site, family(), layers));
  }

  /// The last change of the catalog: with it the intent goes.
  public Steps commit(Consumer<CatalogTx> change) {
    return commit(() -> change);
  }

  /// As [#commit(Look)], where the verb has another lock than that of the family that it changes.
  /// Recovery does not wait for that: the next verb tries again.
  public Steps commitUnder(UUID other, Look look) {
    return step(
        "commit",
        () -> {
          PoolLocks locks = context.locks();
          try (PoolLocks.Held held =
              recovering ? locks.tryExclusive(site, other) : locks.exclusive(site, other)) {
            if (held == null) {
              throw new BusyException(
                  ProblemCode.BUSY,
                  "another Varve process is using the disk that '" + verb + "' belongs to",
                  "Wait until it has finished, then try again.");
            }
            Consumer<CatalogTx> change = look.look();
            context.write(tx -> {
              change.accept(tx);
              tx.deleteIntent(intent.id());
            });
          }
        });
  }

  /// As [#commit(Consumer)], with a look at files that are complete by then.
  public Steps commit(Look look) {
    last = look;
    lastAt = forward.size();
    return this;
  }

  /// Runs the lists of one verb on several disks: each step on all of them before the next one.
  static void run(List<Steps> all) throws IOException {
    try {
      runFrom(all, 0);
    } finally {
      all.forEach(Steps::close);
    }
  }

  private static void runFrom(List<Steps> all, int first) throws IOException {
    sideBySide(all, steps -> steps.forward.subList(first, steps.end()));
    commitAll(all.stream().filter(steps -> steps.last != null).toList());
    sideBySide(all, steps -> steps.forward.subList(steps.end(), steps.forward.size()));
  }

  /// Where the last change of the catalog comes.
  private int end() {
    return last == null ? forward.size() : lastAt;
  }

  private static void sideBySide(List<Steps> all, Function<Steps, List<Step>> part)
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
    context.step(all.getFirst().verb, "commit");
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
        // At most clusters are leaked, which a check gives back.
      }
    }
    open.clear();
  }

  void recover() throws IOException {
    try {
      settled.run();
      goOn();
    } finally {
      close();
    }
  }

  private void goOn() throws IOException {
    if (decided.isSo()) {
      try {
        runFrom(List.of(this), decidedAt);
        return;
      } catch (CatalogConflictException e) {
        if (!mayClash) {
          throw e;
        }
        close();
      }
    }
    if (!used.isSo()) {
      for (Step step : back) {
        take(step);
      }
    }
    context.write(tx -> tx.deleteIntent(intent.id()));
  }

  private void take(Step step) throws IOException {
    take(step, null);
  }

  /// @param others steps of other disks that are under way; null if there are none
  private void take(Step step, @Nullable Together others) throws IOException {
    if (step.name != null) {
      context.step(verb, step.name);
    }
    if (step.apart && others != null) {
      others.begin(Fence.inheriting(step.work::run)::run);
    } else {
      step.work.run();
    }
  }
}
