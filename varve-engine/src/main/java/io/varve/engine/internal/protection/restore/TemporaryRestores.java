// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.CancelledException;
import io.varve.engine.DiskAddress;
import io.varve.engine.Disks;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.lifecycle.TemporaryDisks;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.text.Names;
import java.io.Closeable;
import java.io.IOException;
import java.time.Duration;
import java.util.Objects;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Restores the disks of a VM under a random name, for a boot test or a drill.
///
/// The home records the disks before they exist, and the test holds a lock until it has deleted
/// them. A record whose lock is free is that of a killed test.
public final class TemporaryRestores {
  private final Context context;
  private final Resolver resolver;
  private final Restores restores;
  private final Disks disks;
  private final HomeRecords records;

  public TemporaryRestores(Context context, Resolver resolver, Restores restores, Disks disks) {
    this.context = context;
    this.resolver = resolver;
    this.restores = restores;
    this.disks = disks;
    this.records = new HomeRecords(TemporaryDisks.folder(context));
  }

  /// Restores the backup that a boot test names.
  ///
  /// @param snapshot null for the newest one
  Restored restore(
      Verifications.Spec spec, @Nullable String snapshot, Verifications.Backups backups)
      throws IOException {
    String pool = Objects.requireNonNull(spec.pool());
    return restore(
        Restores.Spec.of(backups.select(spec, snapshot), spec.vm(), pool)
            .libvirt(spec.libvirt())
            .exclude(spec.exclude())
            .build(),
        backups::transport);
  }

  /// Temporary disks, which [#close] deletes.
  final class Restored implements Closeable {
    private final PoolLocks.Held lock;
    private TemporaryDisks copy;
    private Restores.@Nullable Plan plan;
    private boolean closed;

    private Restored(TemporaryDisks copy, PoolLocks.Held lock) {
      this.copy = copy;
      this.lock = lock;
    }

    Restores.Plan plan() {
      return Objects.requireNonNull(plan);
    }

    /// The restored snapshot of these disks.
    BootableSnapshot snapshot() throws IOException {
      DiskAddress first = DiskAddress.disk(copy.pool(), plan().disks().getFirst().name());
      return BootableSnapshot.restoredOn(context, resolver.disk(first).disk())
          .orElseThrow(() ->
              new NotFoundException(
                  ProblemCode.SNAPSHOT_NOT_FOUND,
                  "@%s was restored without a VM state".formatted(plan().snapshot()),
                  "Choose an undamaged snapshot of the whole VM."));
    }

    /// The same test, of these disks.
    Verifications.Spec test(Verifications.Spec like) {
      return new Verifications.Spec(
          copy.pool(),
          copy.name(),
          like.pattern(),
          like.timeout(),
          like.libvirt(),
          like.exclude(),
          null);
    }

    @Override
    public void close() throws IOException {
      if (!closed) {
        closed = true;
        try (lock) {
          delete(copy);
        }
      }
    }
  }

  /// Restores only the disks and the VM's state, whatever the name and the mode of `wanted`.
  Restored restore(Restores.Spec wanted, Function<Restores.Spec, Restores.Transport> transports)
      throws IOException {
    String name = Names.withSuffix(wanted.vm(), "-verify-%.8s".formatted(context.newId()));
    Restores.Spec restore = wanted.toBuilder().name(name).mode(Restores.Mode.DISKS_ONLY).build();
    Restores.Transport transport = transports.apply(restore);
    // The preview refuses a name that is taken, so the record never names another disk.
    TemporaryDisks copy = disksOf(restore, restores.preview(restore, transport));
    Restored restored =
        new Restored(copy, Objects.requireNonNull(tryLock(resolver.pool(copy.pool()), copy)));
    try (Closeable _ =
        () -> {
          if (restored.plan == null) {
            restored.close();
          }
        }) {
      records.put(name, copy.encode());
      Restores.Plan plan = restores.restore(restore, transport, false);
      // The source may have received a snapshot with other disks since the preview.
      restored.copy = disksOf(restore, plan);
      if (!restored.copy.equals(copy)) {
        records.put(name, restored.copy.encode());
      }
      restored.plan = plan;
    }
    return restored;
  }

  private static TemporaryDisks disksOf(Restores.Spec restore, Restores.Plan plan) {
    return new TemporaryDisks(
        restore.pool(), restore.name(), plan.disks().stream().map(Restores.Disk::name).toList());
  }

  private PoolLocks.@Nullable Held tryLock(PoolDirectory poolDir, TemporaryDisks copy)
      throws IOException {
    poolDir.requirePresent();
    UUID id = UUID.nameUUIDFromBytes(("verify backup " + copy.name()).getBytes(UTF_8));
    return context.locks().tryJob(poolDir, id);
  }

  /// Deletes the disks of killed tests.
  ///
  /// @param pool only those in this pool; null for all
  /// @param failures receives the name of each VM that stays, and why
  void deleteAbandoned(@Nullable String pool, BiConsumer<String, VarveException> failures)
      throws IOException {
    for (TemporaryDisks copy : records.all(context, TemporaryDisks::decode)) {
      try {
        if (pool == null || pool.equals(copy.pool())) {
          deleteIfAbandoned(copy);
        }
      } catch (CancelledException e) {
        throw e;
      } catch (IOException | VarveException e) {
        failures.accept(copy.pool() + "/" + copy.name(), Problems.of(e));
      }
    }
  }

  private void deleteIfAbandoned(TemporaryDisks copy) throws IOException {
    PoolDirectory poolDir;
    try {
      poolDir = resolver.pool(copy.pool());
    } catch (NotFoundException _) {
      // The pool was removed from this home, with its disks.
      records.delete(copy.name());
      return;
    }
    try (PoolLocks.Held lock = tryLock(poolDir, copy)) {
      if (lock != null) {
        delete(copy);
      }
    }
  }

  private void delete(TemporaryDisks copy) throws IOException {
    restores.pending().stream()
        .filter(each -> each.pool().equals(copy.pool()) && each.name().equals(copy.name()))
        .forEach(restores::abort);
    UUID pool = resolver.pool(copy.pool()).row().id();
    for (String disk : copy.disks()) {
      if (context.read(tx -> tx.disk(pool, disk).isPresent())) {
        disks.delete(DiskAddress.disk(copy.pool(), disk), true, Duration.ZERO);
      }
    }
    records.delete(copy.name());
  }
}
