// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.serve;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.internal.access.attach.AttachmentStore;
import io.varve.engine.internal.access.attach.DiskSettingsRow;
import io.varve.engine.internal.access.attach.IoModeRow;
import io.varve.engine.internal.access.job.JobRunner;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.GivenDisks;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.merge.DeferredMerges;
import io.varve.engine.internal.store.host.CephMount;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.serve.Attachments;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.DiskSettings;
import io.varve.engine.serve.ExportControl;
import io.varve.engine.serve.HeldDisk;
import io.varve.engine.serve.IoMode;
import io.varve.engine.serve.ServerEndpoint;
import io.varve.engine.vm.DiskClient;
import io.varve.image.qcow2.RedoLogs;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Opens disks for the server.
public final class DiskHostImpl implements DiskHost {
  /// Each attempt waits for the lock timeout.
  private static final int MOST_ATTEMPTS = 12;

  private final Context context;
  private final Resolver resolver;
  private final OperationRunner operations;
  private final Sources sources;
  private final VmConnector connector;
  private final GivenDisks given;
  private final WriterJobs jobs;
  private final JobBacklog backlog;
  private final AttachmentStore store;
  private final Attachments attachments;

  public DiskHostImpl(
      Context context,
      Resolver resolver,
      OperationRunner operations,
      Sources sources,
      VmConnector connector,
      DeferredMerges staying,
      JobRunner jobRunner,
      GivenDisks given) {
    this.context = context;
    this.resolver = resolver;
    this.operations = operations;
    this.sources = sources;
    this.connector = connector;
    this.store = new AttachmentStore(context, connector.writers().rows(), resolver);
    this.attachments = new AttachmentsImpl(context, resolver, operations, connector, store);
    this.given = given;
    this.jobs = new WriterJobs(context, jobRunner, staying);
    this.backlog = new JobBacklog(context);
  }

  @Override
  public Known find(DiskAddress source) {
    return Problems.guard(() -> {
      ResolvedDisk found = resolver.disk(source);
      String snapshot = source.snapshot();
      DiskAddress address =
          new DiskAddress(found.poolDir().row().name(), found.disk().name(), snapshot);
      UUID id = found.disk().id();
      return new Known(
          address,
          snapshot == null ? id.toString() : id + "@" + snapshot,
          found.poolDir().row().id());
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
    return Problems.guard(
            () -> context.read(tx -> tx.disk(id).flatMap(disk -> WriterJobs.known(tx, disk))))
        .orElse(null);
  }

  @Override
  public List<Path> files(List<DiskAddress> disks) {
    return Problems.guard(
        () -> EngineCall.withCachedRows(() -> disks.stream().map(this::file).toList()));
  }

  private Path file(DiskAddress disk) {
    ResolvedDisk found = resolver.disk(disk);
    return found.poolDir().file(Layers.active(context, found.disk()));
  }

  @Override
  public HeldDisk open(DiskAddress source, Claim claim) {
    HeldDiskImpl disk = openBesideJobs(source, claim);
    UUID unmapped = disk.opened().unmapped();
    if (unmapped != null) {
      // Build the chain index, to speed up the next open.
      ResolvedDisk found = disk.found();
      new ChainIndexes(context).catchUp(found.poolDir(), found.disk().family(), unmapped);
    }
    return disk;
  }

  /// Retries while a job is running. It flushes before it yields, which on slow storage must not
  /// make a VM's start fail.
  private HeldDiskImpl openBesideJobs(DiskAddress source, Claim claim) {
    for (int attempt = 1; true; attempt++) {
      try {
        return operations.opening(
            source,
            found ->
                source.snapshot() == null
                    ? attach(operations.requireWritable(found), claim)
                    : openSnapshot(found, source));
      } catch (BusyException e) {
        UUID family = Problems.guard(() -> resolver.disk(source).disk().family());
        if (attempt == MOST_ATTEMPTS || !jobs.isAtWork(family)) {
          throw e;
        }
      }
    }
  }

  private HeldDiskImpl attach(ResolvedDisk found, Claim claim) throws IOException {
    AttachmentStore.Claimed claimed = store.claim(found, claim);
    try {
      Sources.Opened opened = sources(found).openToGrow(found);
      return new HeldDiskImpl(
          context, found, opened, claimed, () -> jobs.clientLeft(found.disk().family()));
    } catch (IOException | RuntimeException e) {
      if (claimed.created()) {
        store.release(claimed.attachment());
      }
      throw e;
    }
  }

  private HeldDiskImpl openSnapshot(ResolvedDisk found, DiskAddress source) throws IOException {
    Sources.Opened opened = sources(found).open(found, source, false, UnaryOperator.identity());
    return new HeldDiskImpl(
        context, found, opened, null, () -> jobs.clientLeft(found.disk().family()));
  }

  /// ceph-fuse may discard buffered writes, and the redo log would then map clusters without data.
  private Sources sources(ResolvedDisk found) throws IOException {
    IoMode.Setting mode = IoModeRow.of(context, found.poolDir().row().id(), found.disk().id());
    return sources.withDirectIo(
        mode.effective() == IoMode.DIRECT || CephMount.usesFuse(found.poolDir().root()));
  }

  @Override
  public IoMode.Setting ioMode(String pool, @Nullable String disk) {
    return Problems.guard(
        () -> IoModeRow.of(context, resolver.pool(pool).row().id(), idOf(pool, disk)));
  }

  @Override
  public void setIoMode(String pool, @Nullable String disk, IoMode mode) {
    Problems.guard(() -> {
      PoolDirectory poolDir = resolver.pool(pool);
      context.requireCurrent(poolDir);
      IoModeRow.set(context, poolDir.row().id(), idOf(pool, disk), mode);
      return true;
    });
  }

  private @Nullable UUID idOf(String pool, @Nullable String disk) {
    return disk == null ? null : resolver.disk(new DiskAddress(pool, disk, null)).disk().id();
  }

  @Override
  public DiskSettings settings(Known disk) {
    return disk.address().snapshot() != null
        ? DiskSettings.DEFAULT
        : Problems.guard(
            () -> DiskSettingsRow.of(context, disk.pool(), UUID.fromString(disk.key())));
  }

  @Override
  public Map<UUID, DiskSettings> settings(UUID pool) {
    return Problems.guard(() -> DiskSettingsRow.all(context, pool));
  }

  @Override
  public void changeSettings(DiskAddress disk, UnaryOperator<DiskSettings> change) {
    Problems.guard(() -> {
      ResolvedDisk found = resolver.disk(DiskAddress.parseDisk(disk.toString()));
      context.requireCurrent(found.poolDir());
      DiskSettingsRow.change(context, found.poolDir().row().id(), found.disk().id(), change);
      return true;
    });
  }

  @Override
  public Attachments attachments() {
    return attachments;
  }

  @Override
  public void register(String address, @Nullable ServerEndpoint server) {
    connector.writers().register(address, server);
  }

  @Override
  public ExportControl exports() {
    String address = announced();
    if (address == null) {
      throw ExportControl.noServer(null);
    }
    return Problems.guard(() -> connector.writers().endpoint(address).exports());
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
    return Problems.guard(() -> context.read(tx -> tx.job(job)))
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
      connector.writers().announce(address);
      return true;
    });
  }

  @Override
  public @Nullable String announced() {
    try {
      return connector.writers().homeServer();
    } catch (IOException e) {
      throw Problems.of(e);
    }
  }

  @Override
  public NextStart nextStart(String vm) {
    return Problems.guard(() -> new VmServing(context, connector).nextStart(vm));
  }

  @Override
  public List<DiskClient> clients(String text) {
    return Problems.guard(() -> VmConnector.diskClients(text));
  }

  @Override
  public @Nullable String admit(String vm, Path socket) {
    return Problems.guard(
            () -> Optional.ofNullable(new VmServing(context, connector).admit(vm, socket)))
        .orElse(null);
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
