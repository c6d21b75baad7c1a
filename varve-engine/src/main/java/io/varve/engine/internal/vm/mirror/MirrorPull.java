// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.job.JobCollector;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.PoolSupervisor;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmStartedException;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.NoSpaceException;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// One snapshot of a VM with mirrors: it reads the disks as of one instant, updates the mirrors,
/// and takes an ordinary snapshot of those.
///
/// It needs no journal. Nothing else takes a snapshot of a mirror, and a pull without a token
/// compares every block, whatever an interrupted one has left.
public final class MirrorPull {
  private static final String STEPS = "vm-pull";

  /// How often a start of the VM may end a read.
  private static final int STARTS = 2;

  /// @param notes a sentence each
  public record Result(List<ResolvedDisk> disks, Consistency reached, List<String> notes) {}

  private final MirrorDisks mirrors;
  private final Context context;
  private final VmSession session;
  private final Fence fence;
  private final List<String> notes = new ArrayList<>();
  private final Map<VmFile, Path> firmware = new LinkedHashMap<>();
  private String definition = "";
  private long instant;

  MirrorPull(MirrorDisks mirrors, VmSession session, Fence fence) {
    this.mirrors = mirrors;
    this.context = mirrors.context();
    this.session = session;
    this.fence = fence;
  }

  public static Result take(
      MirrorDisks mirrors,
      RegisteredVm vm,
      String snapshot,
      VmSnapshotSpec spec,
      PendingRemark remark)
      throws IOException {
    Context context = mirrors.context();
    List<PoolDirectory> poolDirs =
        mirrors.of(vm.name()).values().stream().map(ResolvedDisk::poolDir).toList();
    for (PoolDirectory poolDir : poolDirs) {
      context.rows().requireResponding(poolDir);
    }
    return new PoolSupervisor(context)
        .run(
            poolDirs,
            JobCollector.inheriting(() -> {
              try (PoolLocks.Held lock = mirrors.release().lock(vm);
                  VmSession session = mirrors.connector().hypervisor(vm.name())) {
                return new MirrorPull(mirrors, session, lock.fence())
                    .run(snapshot, spec, remark, null);
              }
            }));
  }

  private RegisteredVm vm() throws IOException {
    return mirrors.connector().catalog().require(session.name());
  }

  /// Completes the exclusions that an earlier release has stored.
  private Mirrors.Settings settings() throws IOException {
    RegisteredVm vm = vm();
    Mirrors.Settings stored = Objects.requireNonNull(vm.mirrors());
    if (stored.exclude().stream().allMatch(each -> each.source() != null)) {
      return stored;
    }
    Mirrors.Settings bound = stored.boundTo(session.vm().backup().sources());
    if (!bound.equals(stored)) {
      mirrors
          .connector()
          .catalog()
          .publisher()
          .setMirrors(vm.name(), vm.address(), Objects.requireNonNull(vm.id()), bound);
    }
    return bound;
  }

  /// @param adoption runs after the snapshot, while a VM that is off cannot start; null for none.
  ///   Only writable disks are adopted
  Result run(
      String snapshot, VmSnapshotSpec spec, PendingRemark remark, Fence.@Nullable Action adoption)
      throws IOException {
    String vm = session.name();
    // The images may be partly restored.
    mirrors.of(vm).values().forEach(mirror -> RestoreRow.requireComplete(context, mirror.disk()));
    Mirrors.Settings settings = settings();
    List<VmBackup.Source> present =
        mirrors.selection().select(session, settings, mirrors.of(vm)::containsKey);
    mirrors.recordDetached(session, present);
    List<VmBackup.Source> selected =
        present.stream()
            .filter(source -> adoption == null || source.kind() == VmBackup.Kind.DISK)
            .toList();
    mirrors.create(session, mirrors.plan(session, settings, selected), false);
    try {
      mirrors.release().discardPartial(vm());
      for (ResolvedDisk disk : mirrors.of(vm).values()) {
        new FreeNames(context).require(disk, snapshot);
        FreeSpaceGuard.requireForLayer(context, disk.poolDir());
      }
      try (VmBackup.Reading reading = read(settings, spec, adoption == null)) {
        Stream.ofNullable(reading.fullRead())
            .map(VmBackup.Reading::fullReadNote)
            .forEach(notes::add);
        notes.addAll(reading.notes());
        context.step(STEPS, "snapshot");
        notes.addAll(
            new MirrorSnapshot(mirrors, vm(), session.vm().program(), definition, firmware, instant)
                .take(mirrors.of(vm), snapshot, spec, reading.consistency(), remark));
        List<ResolvedDisk> taken = List.copyOf(mirrors.of(vm).values());
        taken.forEach(disk ->
            mirrors.update(disk, row -> row.withPull(disk.disk().activeLayer(), reading.token())));
        if (adoption != null) {
          adoption.run();
        }
        return new Result(taken, reading.consistency(), notes);
      }
    } catch (IOException | RuntimeException e) {
      try (Closeable _ = () -> discard(Problems.of(e))) {
        throw e;
      }
    }
  }

  /// The next attempt continues from the data of a first pull, unless the space is needed.
  private void discard(VarveException cause) throws IOException {
    mirrors.release().discardPartial(vm());
    if (cause.code() == ProblemCode.NO_SPACE) {
      mirrors.emptyNew(session.name());
    }
  }

  /// Reads until the mirrors have the contents of one instant, and returns that reading.
  ///
  /// If another host could write to a disk, only a read that finds nothing changed since the last
  /// complete one proves that.
  private VmBackup.Reading read(Mirrors.Settings settings, VmSnapshotSpec spec, boolean yields)
      throws IOException {
    MirrorSources.unsaved(session, settings, Set.of(VmBackup.Kind.READ_ONLY_DISK))
        .forEach(disk -> notes.add("The snapshot lacks %s.".formatted(disk)));
    boolean complete = mirrors.of(session.name()).values().stream().allMatch(mirrors::hasSnapshot);
    boolean repeated = false;
    for (int starts = 0; true; ) {
      Map<String, ResolvedDisk> disks = mirrors.of(session.name());
      MirrorSpace space = mirrors.space(session.name(), disks.values().iterator().next().poolDir());
      try {
        VmBackup.Reading reading = open(disks, settings, spec, space, yields);
        try {
          boolean changed = copy(reading, disks, space);
          if (!reading.mayChange() || (complete && !changed)) {
            return reading;
          }
          if (repeated) {
            throw new VmException(
                "the disks of VM '%s' changed while they were read, although it is off here"
                    .formatted(session.name()),
                "If it runs on another host, protect it there, and end its protection here: varve vm protect %s --off"
                    .formatted(session.name()));
          }
        } catch (IOException | RuntimeException e) {
          try (reading) {
            throw e;
          }
        }
        reading.close();
        complete = true;
        repeated = true;
      } catch (VmStartedException e) {
        if (!yields || ++starts > STARTS) {
          throw e;
        }
        complete = false;
        repeated = false;
        session.vm().backup().awaitStart();
      } catch (NoSpaceException e) {
        // A running VM's read may reserve scratch space in the pool before the mirrors are checked.
        try {
          long needed = newBytes(session.vm().backup()::estimateData, disks);
          if (needed > 0) {
            space.require(needed);
          }
        } catch (VmException unknown) {
          e.addSuppressed(unknown);
        }
        VarveException shortage = space.readShortage();
        shortage.addSuppressed(e);
        throw shortage;
      }
    }
  }

  private VmBackup.Reading open(
      Map<String, ResolvedDisk> disks,
      Mirrors.Settings settings,
      VmSnapshotSpec spec,
      MirrorSpace space,
      boolean yields)
      throws IOException {
    List<String> devices = Placeholder.others(disks.keySet());
    if (devices.isEmpty()) {
      return Placeholder.read(session.vm(), new Workspace());
    }
    String since = mirrors.selection().token(disks.values());

    VmBackup.Request request =
        new VmBackup.Request(
            Objects.requireNonNull(vm().vmId()),
            devices,
            spec.quiesce()
                ? Objects.requireNonNullElse(
                    spec.freezeTimeout(), VmSnapshotSpec.DEFAULT_FREEZE_TIMEOUT)
                : null,
            settings.bitmaps(),
            since,
            space.forScratch(),
            yields);
    return session.vm().backup().open(request, new Workspace());
  }

  /// Returns true if a mirror has changed.
  private boolean copy(VmBackup.Reading reading, Map<String, ResolvedDisk> disks, MirrorSpace space)
      throws IOException {
    disks.values().forEach(disk -> mirrors.update(disk, row -> row.withPull(null, null)));
    boolean changed = false;
    try {
      space.require(newBytes(device -> reading.image(device).estimateData(), disks));
      for (String device : Placeholder.others(disks.keySet())) {
        context.step(STEPS, "copy");
        changed |=
            mirrors.fill(
                Objects.requireNonNull(disks.get(device)),
                reading.image(device),
                space.watch(context.progress("pull " + device)));
      }
    } catch (IOException e) {
      // It names the cause of a lost connection.
      reading.verify();
      throw e;
    }
    context.step(STEPS, "verify");
    reading.verify();
    return changed;
  }

  private interface Estimate {
    long of(String device) throws IOException;
  }

  /// What the mirrors without a snapshot still need. The changes of the others are not known yet.
  private long newBytes(Estimate estimate, Map<String, ResolvedDisk> disks) throws IOException {
    long bytes = 0;
    for (Map.Entry<String, ResolvedDisk> each : disks.entrySet()) {
      ResolvedDisk mirror = each.getValue();
      if (!Placeholder.is(each.getKey()) && !mirrors.hasSnapshot(mirror)) {
        Path file = mirror.poolDir().file(Layers.active(context, mirror.disk()));
        try (FileStorage stored =
            FileStorage.open(file, FileAccess.READ_ONLY, LockMode.FORCE_SHARE)) {
          bytes += Math.max(0, estimate.of(each.getKey()) - stored.allocatedBytes());
        }
      }
    }
    return bytes;
  }

  private final class Workspace implements VmBackup.Workspace {
    @Override
    public Path scratch(String device, long size) throws IOException {
      return createScratch(fence, device, size);
    }

    @Override
    public void atInstant() throws IOException {
      instant = context.now();
      context.step(STEPS, "instant");
      List<VmFile> files = session.vm().files();
      for (VmFile file : files) {
        // FirmwareGuard and the schedule report a file that the snapshot lacks.
        if (Files.isReadable(file.file())) {
          try (FileStorage copy = fence.createStaged(Path.of(file.name()), LockMode.NONE)) {
            copy.write(0, ByteBuffer.wrap(readStable(file.file())));
            firmware.put(file, copy.path());
          }
        }
      }
      definition = session.vm().backup().withImages(session.vm().bootDefinition());
      mirrors.connector().catalog().paths().addFiles(session.name(), files);
    }
  }

  /// See [VmBackup.Workspace#scratch].
  static Path createScratch(Fence fence, String device, long size) throws IOException {
    Path name = Path.of("scratch-" + device + PoolDirectory.SUFFIX);
    try (FileStorage file = fence.createStaged(name, LockMode.NONE)) {
      Qcow2Create.create(file, Qcow2CreateOptions.ofSize(size));
    }
    return fence.useInPlace(name);
  }

  static byte[] readStable(Path file) throws IOException {
    for (int attempt = 0; attempt < 5; attempt++) {
      byte[] content = Files.readAllBytes(file);
      if (Arrays.equals(content, Files.readAllBytes(file))) {
        return content;
      }
    }
    throw new VmException(file + " changed while it was copied", "Try again.");
  }
}
