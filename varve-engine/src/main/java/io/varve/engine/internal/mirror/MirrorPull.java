// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.mirror;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.lifecycle.PendingRemark;
import io.varve.engine.internal.machine.RegisteredVm;
import io.varve.engine.internal.machine.VmSession;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.Fence;
import io.varve.engine.internal.pool.FreeSpaceGuard;
import io.varve.engine.internal.pool.PoolDirectory;
import io.varve.engine.internal.pool.PoolLocks;
import io.varve.engine.internal.state.StateFolder;
import io.varve.engine.internal.state.StateRecord;
import io.varve.engine.internal.state.StateSource;
import io.varve.engine.internal.state.VmStateWriter;
import io.varve.engine.internal.tree.FreeNames;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.ResolvedDisk;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;

/// One snapshot of a VM with mirrors: it reads the disks as of one instant, updates the mirrors,
/// and takes an ordinary snapshot of those.
///
/// It needs no journal. Nothing else takes a snapshot of a mirror, and a pull without a token
/// compares every block, whatever an interrupted one has left.
public final class MirrorPull {
  private static final String STEPS = "vm-pull";

  /// Stays free even without a reserve: the guest's own images may be on the same file system.
  private static final long LEAST_FREE = 16L << 20;

  /// @param notes a sentence each
  public record Result(List<ResolvedDisk> disks, Consistency reached, List<String> notes) {}

  private final MirrorDisks mirrors;
  private final Context context;
  private final VmSession session;
  private final Fence fence;
  private final List<String> notes = new ArrayList<>();
  private final Map<VmFile, Path> firmware = new LinkedHashMap<>();
  private String definition = "";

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
    try (PoolLocks.Held lock = mirrors.release().lock(vm);
        VmSession session = mirrors.connector().hypervisor(vm.name())) {
      return new MirrorPull(mirrors, session, lock.fence()).run(snapshot, spec, remark, () -> {});
    }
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

  /// @param whileOpen runs after the snapshot, while a VM that is off still cannot start
  Result run(String snapshot, VmSnapshotSpec spec, PendingRemark remark, Fence.Action whileOpen)
      throws IOException {
    Mirrors.Settings settings = settings();
    List<VmBackup.Source> selected =
        mirrors.selection().select(session, settings, mirrors.of(session.name())::containsKey);
    mirrors.recordDetached(session, selected);
    mirrors.create(session, mirrors.plan(session, settings, selected));
    mirrors.release().discardPartial(vm());
    Map<String, ResolvedDisk> disks = mirrors.of(session.name());
    for (ResolvedDisk disk : disks.values()) {
      new FreeNames(context).require(disk, snapshot);
      FreeSpaceGuard.requireForLayer(context, disk.poolDir());
    }
    String since = mirrors.selection().token(disks.values());
    if (since == null) {
      // The driver is about to reuse the names of their bitmaps.
      disks.values().forEach(disk -> mirrors.update(disk, row -> row.withPull(row.layer(), null)));
    }
    VmBackup.Request request =
        new VmBackup.Request(
            Objects.requireNonNull(vm().vmId()),
            List.copyOf(disks.keySet()),
            spec.quiesce()
                ? Objects.requireNonNullElse(
                    spec.freezeTimeout(), VmSnapshotSpec.DEFAULT_FREEZE_TIMEOUT)
                : null,
            settings.bitmaps(),
            since,
            Math.max(LEAST_FREE, FreeSpaceGuard.in(context, fence.poolDir().folder()).kept()));
    try (VmBackup.Reading reading = session.vm().backup().open(request, new Workspace())) {
      notes.addAll(reading.notes());
      disks.values().forEach(disk -> mirrors.update(disk, row -> row.withPull(null, null)));
      copy(reading, disks);
      context.step(STEPS, "snapshot");
      snapshot(disks, snapshot, spec, reading.consistency(), remark);
      List<ResolvedDisk> taken = List.copyOf(mirrors.of(session.name()).values());
      taken.forEach(disk ->
          mirrors.update(disk, row -> row.withPull(disk.disk().activeLayer(), reading.token())));
      whileOpen.run();
      return new Result(taken, reading.consistency(), notes);
    } catch (IOException | RuntimeException e) {
      try (Closeable _ = () -> mirrors.release().discardPartial(vm())) {
        throw e;
      }
    }
  }

  private void copy(VmBackup.Reading reading, Map<String, ResolvedDisk> disks) throws IOException {
    try {
      for (Map.Entry<String, ResolvedDisk> disk : disks.entrySet()) {
        context.step(STEPS, "copy");
        mirrors.fill(disk.getValue(), disk.getKey(), reading.image(disk.getKey()));
      }
    } catch (IOException e) {
      // It names the cause of a lost connection.
      reading.verify();
      throw e;
    }
    context.step(STEPS, "verify");
    reading.verify();
  }

  private final class Workspace implements VmBackup.Workspace {
    @Override
    public Path scratch(String device, long size) throws IOException {
      Path name = Path.of("scratch-" + device + PoolDirectory.SUFFIX);
      try (FileStorage file = fence.createStaged(name, LockMode.NONE)) {
        Qcow2Create.create(file, Qcow2CreateOptions.ofSize(size));
      }
      return fence.useInPlace(name);
    }

    @Override
    public void atInstant() throws IOException {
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
      definition = session.vm().bootDefinition();
      mirrors.connector().catalog().paths().addFiles(session.name(), files);
    }
  }

  private static byte[] readStable(Path file) throws IOException {
    for (int attempt = 0; attempt < 5; attempt++) {
      byte[] content = Files.readAllBytes(file);
      if (Arrays.equals(content, Files.readAllBytes(file))) {
        return content;
      }
    }
    throw new VmException(file + " changed while it was copied", "Try again.");
  }

  private void snapshot(
      Map<String, ResolvedDisk> disks,
      String name,
      VmSnapshotSpec spec,
      Consistency reached,
      PendingRemark remark)
      throws IOException {
    List<String> devices = List.copyOf(disks.keySet());
    List<ResolvedDisk> filled = List.copyOf(disks.values());
    String program = session.vm().program();
    UUID vmId = vm().vmId();
    StateSource state =
        new StateSource() {
          @Override
          public void begin(UUID id, List<UUID> snapshots, long when) {
            List<StateRecord.Member> members = new ArrayList<>();
            for (int i = 0; i < filled.size(); i++) {
              DiskRow disk = filled.get(i).disk();
              members.add(
                  new StateRecord.Member(disk.pool(), disk.id(), snapshots.get(i), devices.get(i)));
            }
            save(
                new StateRecord(
                    id,
                    session.name(),
                    name,
                    when,
                    spec.quiesce() ? spec.asked() : reached,
                    null,
                    program,
                    members,
                    List.of(),
                    vmId),
                reached,
                filled.getFirst());
          }

          @Override
          public void seal(Consistency ignored) {}
        };
    mirrors
        .operations()
        .onDisks(
            filled.stream().map(disk -> DiskAddress.parseDisk(disk.address())).toList(),
            found -> {
              for (int i = 0; i < found.size(); i++) {
                new FreeNames(context)
                    .require(MirrorDisks.requireSame(filled.get(i), found.get(i)), name);
              }
              mirrors
                  .takeSnapshot()
                  .takeAll(
                      found,
                      name,
                      remark.withVmDisks(found.stream().map(disk -> disk.disk().id()).toList()),
                      state);
              return true;
            });
  }

  private void save(StateRecord record, Consistency reached, ResolvedDisk first) {
    DiskRow now = context.read(tx -> Layers.requireDisk(tx, first.disk().id()));
    try {
      VmStateWriter writer =
          VmStateWriter.begin(
              StateFolder.of(context, first.poolDir()),
              record,
              definition,
              first.poolDir().file(Layers.active(context, now)));
      writer.seal(
          reached,
          () -> List.copyOf(firmware.keySet()),
          file -> Objects.requireNonNull(firmware.get(file)));
      notes.addAll(writer.troubles());
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
