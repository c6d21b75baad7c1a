// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LocalIntents;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.image.ImageException;
import io.varve.image.ImageInUseException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Records the intents of running operations, and recovers the interrupted ones.
public final class Journal {
  private final Context context;
  private final Map<String, JournaledOperation> operations = new HashMap<>();
  private final LocalIntents localIntents;

  public Journal(Context context) {
    this.context = context;
    this.localIntents = new LocalIntents(context.config().home());
  }

  /// Makes an operation recoverable, and returns it.
  public <T extends JournaledOperation> T register(T operation) {
    operations.put(operation.name(), operation);
    return operation;
  }

  /// The names of all operations that it can recover.
  public Set<String> registered() {
    return Set.copyOf(operations.keySet());
  }

  private void recordLocally(Part part, JournaledOperation operation, IntentRow row)
      throws IOException {
    if (part.poolDir().virtual() && operation.reachesOut()) {
      localIntents.note(row.id(), row.args());
    } else if (part.poolDir().virtual() && part.args().textOrNull("vm") != null) {
      // No flush is needed: a VM does not survive a crash of its host.
      localIntents.mark(row.id());
    }
  }

  private static @Nullable String vmOf(IntentRow row) {
    return Args.decode(row.args()).textOrNull("vm");
  }

  /// Reads the arguments that refer to files or VMs outside the pool from the home, because the
  /// pool is not trusted with them; see [LocalIntents].
  private Intent trusted(PoolDirectory poolDir, JournaledOperation operation, IntentRow row)
      throws IOException {
    if (!poolDir.virtual()) {
      return Intent.of(row);
    }
    String recorded = localIntents.args(row.id());
    if (operation.reachesOut()) {
      if (recorded == null) {
        throw new BusyException(
            ProblemCode.BUSY,
            "'%s' was started from another home, and refers to files outside the pool"
                .formatted(row.verb()),
            "The user who started it must complete it or roll it back: varve doctor %s --fix."
                .formatted(poolDir.row().name()));
      }
      return Intent.of(row.withArgs(recorded));
    }
    String vm = vmOf(row);
    return vm == null || recorded != null
        ? Intent.of(row)
        : Intent.of(
            row.withArgs(Args.decode(row.args()).with("vm", vm + " of another home").encode()));
  }

  /// The part of an operation that concerns one disk.
  public record Part(PoolDirectory poolDir, UUID family, Args args) {}

  /// The body of an operation. It receives the stored intents in the order of the parts.
  @FunctionalInterface
  interface Work<T> {
    T run(List<Intent> intents) throws IOException;
  }

  /// Stores an intent for each disk in one transaction, and runs the operation. The caller holds
  /// the locks of all families.
  ///
  /// After a failure the operation is completed or rolled back at once. If that fails too, or a
  /// lock was lost, the intents stay for the next operation on each disk.
  <T> T run(JournaledOperation operation, List<Part> parts, Work<T> work) throws IOException {
    List<IntentRow> rows = new ArrayList<>();
    for (Part part : parts) {
      rows.add(row(operation, part));
    }
    context.write(tx -> rows.forEach(tx::insert));
    try {
      T result = work.run(rows.stream().map(Intent::of).toList());
      for (IntentRow row : rows) {
        localIntents.forget(row.id());
      }
      return result;
    } catch (IOException | RuntimeException e) {
      requireLocksAfter(e);
      for (int i = 0; i < rows.size(); i++) {
        recoverAfter(e, operation, parts.get(i).poolDir(), rows.get(i));
      }
      throw e;
    }
  }

  /// If a lock was lost, recovery is up to its next holder, and that is the failure to report.
  private static void requireLocksAfter(Exception failure) {
    try {
      Fence.confirmHeld();
    } catch (StoreException lost) {
      lost.addSuppressed(failure);
      throw lost;
    }
  }

  private IntentRow row(JournaledOperation operation, Part part) throws IOException {
    IntentRow row =
        new IntentRow(
            context.newId(),
            part.poolDir().row().id(),
            part.family(),
            operation.name(),
            part.args().encode(),
            context.now());
    recordLocally(part, operation, row);
    return row;
  }

  private void recoverAfter(
      Exception failure, JournaledOperation operation, PoolDirectory poolDir, IntentRow row) {
    try {
      IntentRow current = reread(row);
      if (current != null) {
        operation.recover(poolDir, Intent.of(current), false);
      }
    } catch (IOException | RuntimeException e) {
      failure.addSuppressed(e);
      if (vmOf(row) != null) {
        // Its guest may be paused or frozen until then.
        context.warn(
            "'%s' is unfinished, and varve doctor --fix retries it".formatted(row.verb()), e);
      }
    }
  }

  /// Reads an entry again. Returns null if the recovery of another one has removed it.
  private @Nullable IntentRow reread(IntentRow row) {
    return context.read(tx -> tx.intents(row.pool(), row.family())).stream()
        .filter(each -> each.id().equals(row.id()))
        .findFirst()
        .orElse(null);
  }

  /// Recovers the interrupted operations of a family. The caller holds its exclusive lock.
  public void recover(PoolDirectory poolDir, UUID family) throws IOException {
    recover(poolDir, family, Set.of());
  }

  /// Like [#recover(PoolDirectory, UUID)], for a command that names some disks or a VM; see
  /// [EngineCall#naming].
  public void recover(PoolDirectory poolDir, UUID family, Set<Object> named) throws IOException {
    EngineCall.naming(
        named,
        () -> {
          for (IntentRow row : context.read(tx -> tx.intents(poolDir.row().id(), family))) {
            recover(poolDir, row);
          }
          return true;
        });
  }

  /// Stores an intent for the next operation that names its disk or its VM.
  void leave(JournaledOperation operation, Part part) throws IOException {
    IntentRow row = row(operation, part);
    context.write(tx -> tx.insert(row));
  }

  /// The intents of one family.
  public record Stored<I>(PoolDirectory poolDir, UUID family, List<I> intents) {}

  /// The intents that this home has stored for an operation that [JournaledOperation#reachesOut].
  public <I extends Record> List<Stored<I>> stored(JournaledOperation operation, Class<I> type)
      throws IOException {
    Map<UUID, Stored<I>> families = new LinkedHashMap<>();
    for (PoolRow pool : context.respondingPools()) {
      PoolDirectory poolDir = new PoolDirectory(pool);
      for (IntentRow row : context.read(tx -> tx.intents(pool.id()))) {
        if (row.verb().equals(operation.name())) {
          String args = poolDir.virtual() ? localIntents.args(row.id()) : row.args();
          if (args != null) {
            families
                .computeIfAbsent(row.family(), id -> new Stored<>(poolDir, id, new ArrayList<>()))
                .intents
                .add(IntentCodec.read(type, Args.decode(args)));
          }
        }
      }
    }
    return List.copyOf(families.values());
  }

  /// Replaces all intents of a family without disks in one transaction, for an operation that a
  /// later command continues. The caller holds the family's lock.
  public void replace(JournaledOperation operation, Stored<? extends Record> next)
      throws IOException {
    List<IntentRow> old = context.read(tx -> tx.intents(next.poolDir.row().id(), next.family));
    List<IntentRow> rows = new ArrayList<>();
    for (Record intent : next.intents) {
      rows.add(row(operation, new Part(next.poolDir, next.family, IntentCodec.write(intent))));
    }
    context.write(tx -> {
      old.forEach(row -> tx.deleteIntent(row.id()));
      rows.forEach(tx::insert);
    });
    old.forEach(row -> localIntents.forget(row.id()));
  }

  private static boolean isNamedByCaller(IntentRow row) {
    Args args = Args.decode(row.args());
    return EngineCall.means(args.id("disk")) || EngineCall.means(args.text("vm"));
  }

  /// Recovers the operations that were creating a disk, whose family no other operation would lock.
  /// Skips those that are still running.
  public void recoverUnborn(PoolDirectory poolDir) throws IOException {
    recoverIdle(poolDir, row -> is(row, JournaledOperation::makesFamily));
  }

  /// True for an entry that cannot be recovered under the lock of the whole pool.
  public boolean locksOtherFamilies(IntentRow row) {
    return is(row, JournaledOperation::locksOtherFamilies);
  }

  /// Recovers the interrupted operations of a pool before work on all its layers, whose rows may
  /// name files that are already gone. Skips those that are still running.
  public void recoverAll(PoolDirectory poolDir) throws IOException {
    recoverIdle(poolDir, _ -> true);
  }

  private void recoverIdle(PoolDirectory poolDir, Predicate<IntentRow> wanted) throws IOException {
    List<IntentRow> rows =
        context.read(tx -> tx.intents(poolDir.row().id()).stream().filter(wanted).toList());
    for (IntentRow row : rows) {
      try (PoolLocks.Held held = context.locks().tryExclusive(poolDir, row.family())) {
        if (held != null) {
          recover(poolDir, row.family());
        }
      } catch (BusyException | DamagedException | ImageInUseException e) {
        // Another home or an administrator must recover it, and it blocks nothing.
        mark(List.of(row), Problems.of(e));
      } catch (ImageException e) {
        // A damaged file must not prevent the scrub that repairs it.
        if (!(Problems.of(e) instanceof DamagedException damage)) {
          throw e;
        }
        mark(List.of(row), damage);
      }
    }
  }

  /// Marks the interrupted operations of a pool for a read-only command ([EngineCall#unfinished]),
  /// without recovering them.
  public void mark(PoolDirectory poolDir) {
    intentsByFamily(poolDir)
        .forEach((family, rows) -> {
          try {
            poolDir.requirePresent();
            if (!context.locks().isTaken(poolDir, family)) {
              mark(rows, interrupted(poolDir, rows.getFirst()));
            }
          } catch (IOException | RuntimeException e) {
            mark(rows, Problems.of(e));
          }
        });
  }

  private VarveException interrupted(PoolDirectory poolDir, IntentRow row) throws IOException {
    JournaledOperation operation = operations.get(row.verb());
    VarveException own = operation == null ? null : operation.interrupted(row.family());
    if (own != null) {
      return own;
    }
    return new BusyException(
        ProblemCode.BUSY,
        row.verb(),
        ("The next operation on it completes it or rolls it back, as does varve doctor"
                + " %s --fix.")
            .formatted(poolDir.row().name()));
  }

  /// Recovers the interrupted operations on a VM whose locks are free, and marks the others.
  ///
  /// @param layers those that the VM has open, because another home may know it by another name
  public void settle(PoolDirectory poolDir, String vm, Set<UUID> layers) {
    mark(poolDir);
    intentsByFamily(poolDir)
        .forEach((family, rows) -> {
          if (rows.stream().noneMatch(row -> vm.equals(vmOf(row)) || names(row, layers))) {
            return;
          }
          try (PoolLocks.Held held = context.locks().tryExclusive(poolDir, family)) {
            if (held != null) {
              recover(poolDir, family, Set.of(vm));
            }
          } catch (IOException | RuntimeException e) {
            // Its files may be in use, or its file system unavailable.
            mark(rows, Problems.of(e));
          }
        });
  }

  private static boolean names(IntentRow row, Set<UUID> layers) {
    return layers.stream().anyMatch(layer -> row.args().contains(layer.toString()));
  }

  private Map<UUID, List<IntentRow>> intentsByFamily(PoolDirectory poolDir) {
    return context.read(tx -> tx.intents(poolDir.row().id())).stream()
        .collect(Collectors.groupingBy(IntentRow::family, LinkedHashMap::new, Collectors.toList()));
  }

  private static void mark(List<IntentRow> rows, VarveException why) {
    for (IntentRow row : rows) {
      Args args = Intent.of(row).args();
      UUID disk = args.idOrNull("disk");
      String vm = args.textOrNull("vm");
      if (disk != null) {
        EngineCall.isUnfinished(disk, why);
      }
      if (vm != null) {
        EngineCall.isUnfinished(vm, why);
      }
    }
  }

  private boolean is(IntentRow row, Predicate<JournaledOperation> kind) {
    JournaledOperation operation = operations.get(row.verb());
    return operation != null && kind.test(operation);
  }

  /// Recovers one entry, if it still exists. The caller holds the lock of its family or of the
  /// pool.
  public void recover(PoolDirectory poolDir, IntentRow entry) throws IOException {
    IntentRow row = reread(entry);
    if (row == null) {
      return;
    }
    JournaledOperation operation = operations.get(row.verb());
    if (operation == null) {
      throw new StoreException(
          ProblemCode.CATALOG,
          "the journal contains an operation that this version of Varve does not support: "
              + row.verb(),
          "Use the newer version that wrote it.");
    }
    if (operation.locksOtherFamilies() && Fence.isPoolHeld(poolDir)) {
      throw new BusyException(
          ProblemCode.BUSY,
          "'%s' cannot be recovered while the whole pool is locked".formatted(row.verb()),
          "Run in the home that started it: varve doctor %s --fix."
              .formatted(poolDir.row().name()));
    }
    try {
      if (operation.waitsForItsOwn() && !isNamedByCaller(row)) {
        return;
      }
      operation.recover(poolDir, trusted(poolDir, operation, row), true);
    } catch (IllegalStateException | IllegalArgumentException e) {
      throw new DamagedException(
          ProblemCode.CATALOG,
          "the journal of pool '%s' has an invalid entry for '%s': %s"
              .formatted(poolDir.row().name(), row.verb(), e.getMessage()),
          "Rebuild the metadata: varve pool rescan " + poolDir.row().name() + ".",
          e);
    }
    localIntents.forget(row.id());
    Intent intent = Intent.of(row);
    if (operation.recoversAllDisks()
        && intent.args().textOrNull("group") != null
        && !Fence.isPoolHeld(poolDir)) {
      for (IntentGroup.Left other : new IntentGroup(context, intent).left()) {
        recoverUnlessLocked(other);
      }
    }
  }

  /// Skips a disk whose family is locked, because the holder of that lock recovers it.
  private void recoverUnlessLocked(IntentGroup.Left disk) {
    try {
      disk.poolDir().requirePresent();
      try (PoolLocks.Held held =
          context.locks().tryExclusive(disk.poolDir(), disk.row().family())) {
        if (held != null) {
          recover(disk.poolDir(), disk.row());
        }
      }
    } catch (IOException | VarveException e) {
      context.warn("another disk of '%s' is not recovered yet".formatted(disk.row().verb()), e);
    }
  }

  public boolean hasIntents(PoolDirectory poolDir, UUID family) {
    return context.read(tx -> !tx.intents(poolDir.row().id(), family).isEmpty());
  }
}
