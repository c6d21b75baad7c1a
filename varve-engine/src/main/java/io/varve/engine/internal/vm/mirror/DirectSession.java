// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.access.machine.OptionalFreeze;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmFirmware;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.GenerationRow;
import io.varve.engine.internal.store.lifecycle.PredecessorRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.ReadRate;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.replica.LiveState;
import io.varve.engine.view.DirectVms;
import io.varve.engine.view.DiskPlacement;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Reads a VM for direct backups, under the lock of its mirrors.
public final class DirectSession implements DirectVms.Session {

  private final MirrorDisks mirrors;
  private final Context context;
  private final PoolLocks.Held lock;
  private final VmSession session;
  private final RegisteredVm vm;
  private final Mirrors.Settings settings;
  private final Map<String, ResolvedDisk> disks;
  private final List<String> notes = new ArrayList<>();

  private DirectSession(MirrorDisks mirrors, PoolLocks.Held lock, VmSession session)
      throws IOException {
    this.mirrors = mirrors;
    this.context = mirrors.context();
    this.lock = lock;
    this.session = session;
    String name = session.name();
    this.settings = Objects.requireNonNull(requireDirect(mirrors, name).mirrors());
    // The images may be partly restored.
    mirrors.of(name).values().forEach(mirror -> RestoreRow.requireComplete(context, mirror.disk()));
    List<VmBackup.Source> present =
        mirrors.selection().select(session, settings, mirrors.of(name)::containsKey);
    mirrors.recordDetached(session, present);
    List<Mirrors.Disk> planned = mirrors.plan(session, settings, present);
    mirrors.create(session, planned, true);
    this.vm = requireDirect(mirrors, name);
    this.disks = mirrors.of(name);
    for (Mirrors.Disk each : planned) {
      if (each.size() > 0) {
        mirrors.resize(Objects.requireNonNull(disks.get(each.device())), each.size());
      }
    }
    MirrorSources.unsaved(session, settings, Set.of(VmBackup.Kind.READ_ONLY_DISK))
        .forEach(disk -> notes.add("The backup lacks %s.".formatted(disk)));
  }

  public static RegisteredVm requireDirect(MirrorDisks mirrors, String name) throws IOException {
    RegisteredVm vm = mirrors.connector().catalog().require(name);
    if (vm.placement() != DiskPlacement.DIRECT) {
      throw new BusyException(
          ProblemCode.CONFLICT,
          "VM '%s' is no longer backed up directly".formatted(name),
          "Try again.");
    }
    return vm;
  }

  public static DirectSession open(MirrorDisks mirrors, String name) throws IOException {
    for (ResolvedDisk mirror : mirrors.of(name).values()) {
      mirrors.context().rows().requireResponding(mirror.poolDir());
    }
    PoolLocks.Held lock = mirrors.release().lock(requireDirect(mirrors, name));
    VmSession session = null;
    try {
      session = mirrors.connector().hypervisor(name);
      return new DirectSession(mirrors, lock, session);
    } catch (IOException | RuntimeException e) {
      try (lock;
          VmSession _ = session) {
        throw e;
      }
    }
  }

  @Override
  public UUID id() {
    return Objects.requireNonNull(vm.vmId());
  }

  @Override
  public Map<UUID, Long> generations() {
    Map<UUID, Long> generations = new HashMap<>();
    for (ResolvedDisk each : disks.values()) {
      long number = GenerationRow.number(context, each.disk());
      generations.put(each.disk().id(), number);
      PredecessorRow.of(context, each.disk()).forEach(id -> generations.put(id, number));
    }
    return generations;
  }

  @Override
  public List<String> notes() {
    return List.copyOf(notes);
  }

  @Override
  public boolean isRunning() throws IOException {
    return session.vm().state() == VmState.RUNNING;
  }

  @Override
  public boolean isOff() throws IOException {
    return session.vm().state() == VmState.OFF;
  }

  @Override
  public boolean hasAgent() throws IOException {
    return session.vm().hasAgent();
  }

  @Override
  public VmSnapshotSpec resolveQuiescing(VmSnapshotSpec spec, Consumer<String> skipped)
      throws IOException {
    return OptionalFreeze.resolve(spec, session.vm(), skipped);
  }

  @Override
  public void awaitStart() throws IOException {
    session.vm().backup().awaitStart();
  }

  @Override
  public DirectVms.Capture capture(
      String name,
      boolean automatic,
      String description,
      VmSnapshotSpec spec,
      @Nullable String since)
      throws IOException {
    PoolDirectory poolDir = disks.values().iterator().next().poolDir();
    List<String> devices = Placeholder.others(disks.keySet());
    Workspace workspace = new Workspace();
    VmBackup.Reading reading =
        devices.isEmpty()
            ? Placeholder.read(session.vm(), workspace)
            : session
                .vm()
                .backup()
                .open(
                    new VmBackup.Request(
                        id(),
                        devices,
                        spec.quiesce()
                            ? Objects.requireNonNullElse(
                                spec.freezeTimeout(), VmSnapshotSpec.DEFAULT_FREEZE_TIMEOUT)
                            : null,
                        settings.bitmaps(),
                        since,
                        mirrors.scratchOfDirect(poolDir.folder()),
                        true),
                    workspace);
    try {
      ReadRate rate = ReadRate.of(context, poolDir);
      List<LiveStates.Member> members = new ArrayList<>();
      disks.forEach((device, mirror) ->
          members.add(
              new LiveStates.Member(
                  device,
                  mirror,
                  Placeholder.is(device)
                      ? Placeholder.EMPTY
                      : new PacedImage(reading.image(device), rate))));
      LiveState state =
          Objects.requireNonNull(workspace.states)
              .of(
                  new LiveStates.Label(name, automatic, description),
                  members,
                  spec.quiesce() ? spec.asked() : reading.consistency(),
                  reading.consistency());
      return new DirectVms.Capture(
          state,
          reading,
          VmFirmware.of(mirrors.connector().catalog(), vm.name(), session.vm())
              .incomplete(name, workspace.saved)
              .orElse(null));
    } catch (IOException | RuntimeException e) {
      try (reading) {
        throw e;
      }
    }
  }

  /// Keeps the reads below the pool's rate, and ends them if the request is cancelled.
  private final class PacedImage implements VmBackup.Image {
    private final VmBackup.Image image;
    private final ReadRate rate;

    PacedImage(VmBackup.Image image, ReadRate rate) {
      this.image = image;
      this.rate = rate;
    }

    @Override
    public long size() throws IOException {
      return image.size();
    }

    @Override
    public BitSet data(long offset, long length) throws IOException {
      Waits.requireWanted();
      return image.data(offset, length);
    }

    @Override
    public @Nullable BitSet changed(long offset, long length) throws IOException {
      return image.changed(offset, length);
    }

    @Override
    public void read(long offset, ByteBuffer target) throws IOException {
      Waits.requireWanted();
      context.step("direct-backup", "read");
      rate.acquire(target.remaining());
      image.read(offset, target);
    }
  }

  private final class Workspace implements VmBackup.Workspace {
    private @Nullable LiveStates states;
    private List<VmFile> saved = List.of();

    @Override
    public Path scratch(String device, long size) throws IOException {
      return MirrorPull.createScratch(lock.fence(), device, size);
    }

    /// The disks are backed up even if a firmware file is gone.
    @Override
    public void atInstant() throws IOException {
      long instant = context.now();
      context.step("direct-backup", "instant");
      List<VmFile> files = session.vm().files();
      Map<String, byte[]> firmware = new LinkedHashMap<>();
      saved = files.stream().filter(file -> Files.isReadable(file.file())).toList();
      for (VmFile file : saved) {
        firmware.put(file.name(), MirrorPull.readStable(file.file()));
      }
      RunningVm domain = session.vm();
      states =
          new LiveStates(
              context,
              vm,
              domain.program(),
              domain.backup().withImages(domain.bootDefinition()),
              firmware,
              instant);
      mirrors.connector().catalog().paths().addFiles(vm.name(), files);
    }
  }

  @Override
  public void close() throws IOException {
    try (lock) {
      session.close();
    }
  }
}
