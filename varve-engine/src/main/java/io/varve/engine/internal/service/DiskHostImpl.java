// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.service;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.Parts;
import io.varve.engine.internal.job.JobRunner;
import io.varve.engine.internal.journal.Args;
import io.varve.engine.internal.open.Sources;
import io.varve.engine.internal.pool.Call;
import io.varve.engine.internal.pool.PendingWrites;
import io.varve.engine.internal.pool.PoolLocks;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.internal.pool.SideMaps;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.HeldDisk;
import io.varve.image.qcow2.RedoLogs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Opens disks for the server.
final class DiskHostImpl implements DiskHost {
  /// Each waits as long as a verb waits for a lock.
  private static final int MOST_ATTEMPTS = 12;

  private final Parts parts;
  private final GivenDisks given;
  private final ServedJobs jobs;
  private final JobBacklog backlog;

  DiskHostImpl(Parts parts) {
    this.parts = parts;
    this.given = new GivenDisks(parts);
    this.jobs = new ServedJobs(parts.context(), parts.jobs(), parts.staying());
    this.backlog = new JobBacklog(parts.context());
  }

  @Override
  public Known find(DiskAddress source) {
    return Problems.guard(() -> {
      Resolver.Found found = parts.resolver().disk(source);
      String snapshot = source.snapshot();
      DiskAddress address =
          new DiskAddress(found.site().row().name(), found.disk().name(), snapshot);
      UUID id = found.disk().id();
      return new Known(address, snapshot == null ? id.toString() : id + "@" + snapshot);
    });
  }

  @Override
  public @Nullable Known find(String key) {
    UUID id;
    try {
      id = UUID.fromString(key);
    } catch (IllegalArgumentException _) {
      return null;
    }
    return Problems.guard(() -> parts.context().read(tx -> address(tx, id)))
        .map(address -> new Known(address, key))
        .orElse(null);
  }

  private static Optional<DiskAddress> address(CatalogTx tx, UUID id) {
    return tx.disk(id)
        .flatMap(
            disk -> tx.pool(disk.pool()).map(pool -> DiskAddress.disk(pool.name(), disk.name())));
  }

  @Override
  public List<Path> files(List<DiskAddress> disks) {
    return Problems.guard(() -> Call.asOneLook(() -> disks.stream().map(this::file).toList()));
  }

  private Path file(DiskAddress disk) {
    Resolver.Found found = parts.resolver().disk(disk);
    return found.site().file(Layers.active(parts.context(), found.disk()));
  }

  @Override
  public HeldDisk open(DiskAddress source) {
    HeldDiskImpl disk = openBesideJobs(source);
    UUID unmapped = disk.opened().unmapped();
    if (unmapped != null) {
      // The next one to open it need not walk.
      Resolver.Found found = disk.found();
      new SideMaps(parts.context()).catchUp(found.site(), found.disk().family(), unmapped);
    }
    return disk;
  }

  /// A job flushes before it makes room. On a slow store that must not cost a VM its start.
  private HeldDiskImpl openBesideJobs(DiskAddress source) {
    for (int attempt = 1; true; attempt++) {
      try {
        return parts.verbs().opening(source, found -> open(found, source));
      } catch (BusyException e) {
        UUID family = Problems.guard(() -> parts.resolver().disk(source).disk().family());
        if (attempt == MOST_ATTEMPTS || !jobs.isAtWork(family)) {
          throw e;
        }
      }
    }
  }

  private HeldDiskImpl open(Resolver.Found found, DiskAddress source) throws IOException {
    Sources.Opened opened =
        source.snapshot() == null
            ? parts.sources().openToGrow(found)
            : parts.sources().open(found, source, false, UnaryOperator.identity());
    Runnable closed =
        source.snapshot() == null ? () -> {} : () -> jobs.readerLeft(found.disk().family());
    return new HeldDiskImpl(parts.context(), found, opened, closed);
  }

  @Override
  public boolean discardPendingWrites(DiskAddress disk) {
    return Problems.guard(() -> {
      Resolver.Found found = parts.resolver().disk(disk);
      // No recovery of the journal: an interrupted snapshot may be waiting for just this.
      try (PoolLocks.Held _ =
          parts.context().locks().exclusive(found.site(), found.disk().family())) {
        boolean discarded = false;
        for (Path layer : writtenLayers(found)) {
          discarded |= PendingWrites.discard(layer);
        }
        return discarded;
      }
    });
  }

  /// The active layer, and the next one of an interrupted snapshot.
  private List<Path> writtenLayers(Resolver.Found found) {
    Stream<Path> next =
        parts
            .context()
            .read(tx -> tx.intents(found.site().row().id(), found.disk().family()))
            .stream()
            .map(intent -> Args.decode(intent.args()))
            .filter(args -> found.disk().id().toString().equals(args.textOrNull("disk")))
            .flatMap(args -> Stream.ofNullable(args.idOrNull("next")))
            .map(layer -> found.site().file(PoolSite.fileName(layer)));
    return Stream.concat(Stream.of(file(DiskAddress.parse(found.address()))), next)
        .filter(Files::exists)
        .toList();
  }

  @Override
  public void removeOrphanedLogs() {
    Problems.guard(() -> {
      RedoLogs.local().removeOrphans(disk -> find(disk.toString()) != null);
      return true;
    });
  }

  @Override
  public void runJobs(Function<Known, Use> uses, Consumer<String> log) {
    jobs.run(uses, log);
  }

  @Override
  public boolean waitsForServer(UUID job) {
    return Problems.guard(() -> parts.context().read(tx -> tx.job(job)))
        .filter(JobRunner::waitsForServer)
        .isPresent();
  }

  @Override
  public Map<String, Long> backlog() {
    return Problems.guard(backlog::bytes);
  }

  @Override
  public void announce(@Nullable String address) {
    Problems.guard(() -> {
      parts.runners().book().server().announce(address);
      return true;
    });
  }

  @Override
  public @Nullable String announced() {
    try {
      return parts.runners().book().server().address();
    } catch (IOException e) {
      throw Problems.of(e);
    }
  }

  @Override
  public Defined define(String vm, DiskAddress disk, Path socket, boolean served) {
    return Problems.guard(() -> given.define(vm, disk, socket, served));
  }

  @Override
  public Given give(String vm, DiskAddress disk, Path socket) {
    return Problems.guard(() -> given.give(vm, disk, socket));
  }

  @Override
  public Taken take(String vm, DiskAddress disk, Path socket) {
    return Problems.guard(() -> given.take(vm, disk, socket));
  }
}
