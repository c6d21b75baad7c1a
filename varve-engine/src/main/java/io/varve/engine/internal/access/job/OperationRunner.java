// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.guard.AttachmentGuard;
import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.guard.DriftGuard;
import io.varve.engine.internal.access.guard.SaveRecords;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.vm.ServingWriter;
import io.varve.image.ImageInUseException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Collectors;

/// The common preamble of operations: resolves the disk, locks its family, and recovers interrupted
/// operations.
///
/// It is also the one gate that protects mirrors. An operation counts as changing its disks, and is
/// refused for a mirror, unless it runs through [#includingMirrors], [#onSnapshots], or one of the
/// methods that only read.
public final class OperationRunner {
  private static final Duration STEP = Duration.ofMillis(20);

  private final Context context;
  private final Journal journal;
  private final Resolver resolver;
  private final JobRunner jobs;
  private final Definitions definitions;
  private final DiskWriters writers;
  private final AttachmentGuard attached;
  private final SaveRecords saves;
  private final boolean mirrors;

  /// @param definitions notified when a disk gets a new active layer
  public OperationRunner(
      Context context,
      Journal journal,
      Resolver resolver,
      JobRunner jobs,
      Definitions definitions,
      DiskWriters writers) {
    this(context, journal, resolver, jobs, definitions, writers, false);
  }

  private OperationRunner(
      Context context,
      Journal journal,
      Resolver resolver,
      JobRunner jobs,
      Definitions definitions,
      DiskWriters writers,
      boolean mirrors) {
    this.mirrors = mirrors;
    this.context = context;
    this.journal = journal;
    this.resolver = resolver;
    this.jobs = jobs;
    this.definitions = definitions;
    this.writers = writers;
    this.attached = new AttachmentGuard(context, writers);
    this.saves = new SaveRecords(context);
  }

  /// For a pull, and for operations that neither change a disk's contents nor add a snapshot to it.
  public OperationRunner includingMirrors() {
    return new OperationRunner(context, journal, resolver, jobs, definitions, writers, true);
  }

  /// The gate. A plan may call it, to refuse before its first step.
  public ResolvedDisk requireWritable(ResolvedDisk found) {
    if (!mirrors && MirrorRow.of(context, found.disk()).isPresent()) {
      MirrorRow.requireData(context, found.disk());
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "disk '%s' is a read-only mirror, which only a snapshot of its VM updates"
              .formatted(found.disk().name()),
          "Use one of its snapshots, or a clone of one. List them: varve snapshot list "
              + found.address());
    }
    return found;
  }

  /// The body of an operation on one disk, run under the family's lock.
  @FunctionalInterface
  public interface OnDisk<T> {
    T run(ResolvedDisk found) throws IOException;
  }

  /// An action that runs under a family's lock and takes no disk.
  @FunctionalInterface
  public interface InFamily<T> {
    T run() throws IOException;
  }

  /// Runs an operation under the exclusive lock of the disk's family.
  public <T> T onDisk(DiskAddress address, OnDisk<T> action) {
    return onDisk(address, false, found -> action.run(requireWritable(found)));
  }

  /// Like [#onDisk], for an operation that leaves the active layer and its writer alone. In a
  /// shared pool any host may run it, as on the template of another host's clone.
  public <T> T onSnapshots(DiskAddress address, OnDisk<T> action) {
    return onDisk(address, true, action);
  }

  private <T> T onDisk(DiskAddress address, boolean frozenOnly, OnDisk<T> action) {
    return withCachedRows(() -> {
      while (true) {
        ResolvedDisk found = resolver.disk(address);
        PoolDirectory poolDir = found.poolDir();
        poolDir.requirePresent();
        context.rows().requireWritable(poolDir);
        UUID family = found.disk().family();
        Optional<T> done =
            retryWhileLocked(
                poolDir,
                family,
                () -> {
                  try (PoolLocks.Held _ = context.locks().exclusive(poolDir, family);
                      SaveRecords.Update _ = saves.around(Map.of(family, poolDir))) {
                    if (!frozenOnly || !ClusterRow.isShared(context, poolDir)) {
                      attached.requireThisHost(found);
                    }
                    journal.recover(poolDir, family, Set.of(found.disk().id()));
                    if (!frozenOnly) {
                      definitions.requireNotMigrating(List.of(found));
                    }
                    return inFamily(family, resolver.again(found.disk().id(), address), action);
                  }
                });
        if (done.isPresent()) {
          definitions.follow(List.of(found));
          return done.get();
        }
      }
    });
  }

  private static <T> T withCachedRows(Problems.Body<T> body) {
    return Problems.guard(() -> EngineCall.withCachedRows(body));
  }

  /// Like [#onDisk], for an operation that would invalidate a guest's view of the disk. Also checks
  /// [#requireNoGuest].
  public <T> T onDiskOfNobody(DiskAddress address, OnDisk<T> action) {
    return onDisk(
        address,
        found -> {
          requireNoGuest(List.of(found));
          return action.run(found);
        });
  }

  /// @throws io.varve.engine.BusyException if a VM is waiting to reconnect to one of these disks
  /// @throws io.varve.engine.RefusedException if a VM with a managed save uses one of them
  public void requireNoGuest(List<ResolvedDisk> disks) throws IOException {
    definitions.requireNoPausedGuest(disks);
    requireNoStoppedGuest(disks);
  }

  /// Like [#requireNoGuest], for a caller that has asked the disks' VM whether it is running.
  public void requireNoStoppedGuest(List<ResolvedDisk> disks) throws IOException {
    for (ResolvedDisk disk : disks) {
      attached.requireUnattached(disk);
    }
    definitions.requireNotSaved(disks);
    for (ResolvedDisk disk : disks) {
      saves.beforeChange(disk);
    }
  }

  public DriftGuard drift() {
    return definitions.drift();
  }

  /// See [AttachmentGuard#requireNameUnused].
  public void requireNameUnused(ResolvedDisk found) throws IOException {
    attached.requireNameUnused(found);
  }

  /// The body of an operation on several disks, run under the locks of all their families.
  @FunctionalInterface
  public interface OnDisks<T> {
    T run(List<ResolvedDisk> found) throws IOException;
  }

  /// Runs an operation under the exclusive locks of these disks' families. The locks are taken in
  /// order of family ID, to avoid deadlocks.
  public <T> T onDisks(List<DiskAddress> addresses, OnDisks<T> action) {
    return onMigratingDisks(
        addresses,
        found -> {
          definitions.requireNotMigrating(found);
          return action.run(found);
        });
  }

  /// Like [#onDisks], but also while another program migrates their VM.
  public <T> T onMigratingDisks(List<DiskAddress> addresses, OnDisks<T> action) {
    return withCachedRows(() -> {
      while (true) {
        List<ResolvedDisk> disks = present(addresses);
        Map<UUID, PoolDirectory> families = new TreeMap<>();
        disks.forEach(found -> families.put(found.disk().family(), found.poolDir()));
        Optional<T> done =
            retryWhileLocked(
                families,
                () ->
                    locked(
                        new ArrayDeque<>(families.entrySet()),
                        () -> inFamilies(families, disks, action)));
        if (done.isPresent()) {
          definitions.follow(disks);
          return done.get();
        }
      }
    });
  }

  private List<ResolvedDisk> present(List<DiskAddress> addresses) throws IOException {
    List<ResolvedDisk> disks = new ArrayList<>();
    for (DiskAddress address : addresses) {
      disks.add(resolver.disk(address));
      disks.getLast().poolDir().requirePresent();
      context.rows().requireWritable(disks.getLast().poolDir());
    }
    return disks;
  }

  private static Set<Object> ids(List<ResolvedDisk> disks) {
    return disks.stream().map(disk -> disk.disk().id()).collect(Collectors.toSet());
  }

  private <T> T locked(Deque<Map.Entry<UUID, PoolDirectory>> left, InFamily<T> work)
      throws IOException {
    Map.Entry<UUID, PoolDirectory> next = left.poll();
    if (next == null) {
      return work.run();
    }
    try (PoolLocks.Held _ = context.locks().exclusive(next.getValue(), next.getKey())) {
      return locked(left, work);
    }
  }

  /// Returns empty if a disk moved to another family before all locks were acquired.
  private <T> Optional<T> inFamilies(
      Map<UUID, PoolDirectory> families, List<ResolvedDisk> disks, OnDisks<T> action)
      throws IOException {
    disks.forEach(attached::requireThisHost);
    for (Map.Entry<UUID, PoolDirectory> family : families.entrySet()) {
      journal.recover(family.getValue(), family.getKey(), ids(disks));
    }
    List<ResolvedDisk> now = new ArrayList<>();
    for (ResolvedDisk disk : disks) {
      now.add(resolver.again(disk.disk().id(), DiskAddress.parse(disk.address())));
      if (!now.getLast().disk().family().equals(disk.disk().family())) {
        return Optional.empty();
      }
    }
    try (SaveRecords.Update _ = saves.around(families)) {
      now.forEach(this::requireWritable);
      return Optional.of(action.run(now));
    }
  }

  /// Resolves a disk for a read-only caller, without waiting for locks.
  public ResolvedDisk look(DiskAddress address) {
    ResolvedDisk found = resolver.disk(address);
    if (!journal.hasIntents(found.poolDir(), found.disk().family())) {
      return found;
    }
    journal.mark(found.poolDir());
    return resolver.disk(address);
  }

  /// Like [#opening] for a read-only caller, which leaves recovery to the next operation.
  public <T> T previewing(DiskAddress address, OnDisk<T> preview) {
    return opening(address, true, preview);
  }

  /// Like [#opening], for a caller that writes to the disk, or lets another program write.
  public <T> T openingToWrite(DiskAddress address, OnDisk<T> opening) {
    return opening(address, found -> opening.run(requireWritable(found)));
  }

  /// Opens a session for reading, under the family's shared lock.
  public <T> T opening(DiskAddress address, OnDisk<T> opening) {
    return opening(address, false, opening);
  }

  private <T> T opening(DiskAddress address, boolean readOnly, OnDisk<T> opening) {
    return Problems.guard(() -> {
      while (true) {
        ResolvedDisk found = readOnly ? look(address) : resolver.disk(address);
        PoolDirectory poolDir = found.poolDir();
        poolDir.requirePresent();
        UUID family = found.disk().family();
        if (!readOnly && journal.hasIntents(poolDir, family)) {
          try (PoolLocks.Held _ = context.locks().exclusive(poolDir, family)) {
            journal.recover(poolDir, family, Set.of(found.disk().id()));
          }
        }
        Optional<T> done =
            retryWhileLocked(
                poolDir,
                family,
                () -> {
                  try (PoolLocks.Held _ = context.locks().shared(poolDir, family)) {
                    return inFamily(family, resolver.again(found.disk().id(), address), opening);
                  }
                });
        if (done.isPresent()) {
          return done.get();
        }
      }
    });
  }

  /// Returns empty if the disk moved to another family before the lock was acquired.
  private static <T> Optional<T> inFamily(UUID family, ResolvedDisk found, OnDisk<T> action)
      throws IOException {
    return found.disk().family().equals(family) ? Optional.of(action.run(found)) : Optional.empty();
  }

  /// Retries an action while a job or a server briefly holds an image lock. A job that merges into
  /// an active layer locks it as a VM would, but yields on request.
  private <T> T retryWhileLocked(PoolDirectory poolDir, UUID family, InFamily<T> action)
      throws IOException {
    return retryWhileLocked(Map.of(family, poolDir), action);
  }

  private <T> T retryWhileLocked(Map<UUID, PoolDirectory> families, InFamily<T> action)
      throws IOException {
    long attempts = Math.max(2, context.config().lockWait().dividedBy(STEP));
    boolean asked = false;
    // A client may just have left, and the server is closing the disk.
    boolean moving = true;
    for (long i = 1; true; i++) {
      try {
        return action.run();
      } catch (ImageInUseException e) {
        boolean beginning = false;
        List<ServingWriter.Status> servers = new ArrayList<>();
        for (Map.Entry<UUID, PoolDirectory> each : families.entrySet()) {
          beginning |= jobs.isBeginning(each.getValue().row().id(), each.getKey());
          asked |= jobs.standAside(each.getValue().row().id(), each.getKey());
          servers.addAll(writers.statuses(each.getValue().row().id()));
        }
        boolean opening = servers.stream().anyMatch(ServingWriter.Status::opening);
        boolean again = opening || moving && !servers.isEmpty();
        if (i >= attempts || !again && !asked && !beginning) {
          new LockConflicts(context, writers).refuseIfAttached(e);
          throw e;
        }
        moving = opening;
      }
      Waits.pause(context.config(), STEP);
    }
  }

  /// Runs the creation of a disk under the lock of its new family.
  public <T> T inPool(PoolDirectory poolDir, UUID family, InFamily<T> creation) throws IOException {
    poolDir.requirePresent();
    context.rows().requireWritable(poolDir);
    Layers.requireAny(context, poolDir);
    journal.recoverUnborn(poolDir);
    try (PoolLocks.Held _ = context.locks().exclusive(poolDir, family)) {
      return creation.run();
    }
  }
}
