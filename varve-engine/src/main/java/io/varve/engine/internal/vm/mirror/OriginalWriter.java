// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.mirror;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.mirror.OriginalLayout.Entry;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.recovery.Restores.Image.Action;
import io.varve.engine.replica.LiveState;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmFile;
import io.varve.image.chain.Chain;
import io.varve.image.op.Progress;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import org.jspecify.annotations.Nullable;

/// Reads and saves the original images of a VM, and writes snapshots to them. The caller holds the
/// lock of [MirrorRelease#lock].
///
/// An image stays locked from its save until its write, so that no change can come between.
public final class OriginalWriter implements Closeable {
  private final MirrorDisks mirrors;
  private final Context context;
  private final RegisteredVm vm;
  private final Map<Path, Chain> saved = new HashMap<>();

  /// The state of a VM that is off, apart from its disks.
  ///
  /// @param definition null if the saved images are not the disks of a domain
  public record State(
      @Nullable String program,
      @Nullable String definition,
      List<VmFile> firmware,
      Consistency consistency) {}

  public OriginalWriter(MirrorDisks mirrors, RegisteredVm vm) {
    this.mirrors = mirrors;
    this.context = mirrors.context();
    this.vm = vm;
  }

  /// Reverts what an interrupted pull or save has written to the mirrors.
  public void discardPartial() {
    mirrors.release().discardPartial(vm);
  }

  private ResolvedDisk resolve(DiskAddress mirror) {
    return new Resolver(context).disk(mirror.diskOnly());
  }

  /// Takes a snapshot of what these images contain now. After a failure, the mirrors are as before.
  ///
  /// @param images with the addresses of their mirrors
  public void save(SequencedMap<Entry, DiskAddress> images, String name, State state)
      throws IOException {
    Map<String, ResolvedDisk> filled = new LinkedHashMap<>();
    long instant = context.now();
    try {
      for (Entry entry : images.keySet()) {
        saved.put(entry.file(), entry.original().open(false));
      }
      for (Map.Entry<Entry, DiskAddress> each : images.entrySet()) {
        context.step("restore", "save");
        fill(each.getKey(), resolve(each.getValue()));
        filled.put(each.getKey().image().device(), resolve(each.getValue()));
      }
      Map<VmFile, Path> firmware = new LinkedHashMap<>();
      state.firmware.forEach(file -> firmware.put(file, file.file()));
      List<String> failures =
          new MirrorSnapshot(mirrors, vm, state.program, state.definition, firmware, instant)
              .take(filled, name, VmSnapshotSpec.PLAIN, state.consistency, PendingRemark.NONE);
      images.values().forEach(this::markComplete);
      if (!failures.isEmpty()) {
        throw new StoreException(
            ProblemCode.IO_ERROR,
            "the present state of VM '%s' was not saved completely. %s"
                .formatted(vm.name(), String.join(" ", failures)),
            "Correct that, and repeat the command. No image was changed.");
      }
    } catch (IOException | RuntimeException e) {
      try (Closeable _ = this::discardPartial) {
        throw e;
      }
    }
  }

  /// An image as it is now. It stays locked until its write.
  ///
  /// @param phase for the progress of its reads; null to report none
  public VmBackup.Image read(Entry entry, @Nullable String phase) throws IOException {
    Chain chain = saved.get(entry.file());
    if (chain == null) {
      chain = entry.original().open(false);
      saved.put(entry.file(), chain);
    }
    return new ChainImage(
        chain,
        phase == null ? Progress.NONE : context.progress(phase + " " + entry.disk().device()));
  }

  /// What these images contain now, for a repository.
  ///
  /// @param images with the addresses of their mirrors
  public LiveState describe(SequencedMap<Entry, DiskAddress> images, String name, State state)
      throws IOException {
    List<LiveStates.Member> members = new ArrayList<>();
    for (Map.Entry<Entry, DiskAddress> each : images.entrySet()) {
      members.add(
          new LiveStates.Member(
              each.getKey().image().device(), resolve(each.getValue()), read(each.getKey(), null)));
    }
    Map<String, byte[]> firmware = new LinkedHashMap<>();
    for (VmFile file : state.firmware) {
      firmware.put(file.name(), Files.readAllBytes(file.file()));
    }
    return new LiveStates(context, vm, state.program, state.definition, firmware, context.now())
        .of(
            new LiveStates.Label(name, false, "the state before a restore"),
            members,
            state.consistency,
            state.consistency);
  }

  /// It may use the space above the limit of schedules, but not the pool's reserve.
  private void fill(Entry entry, ResolvedDisk mirror) throws IOException {
    mirrors.update(mirror, row -> row.withPull(null, null));
    MirrorSpace space = new MirrorSpace(context, vm.name(), mirror.poolDir(), 100);
    try {
      mirrors.fill(
          mirror,
          new ChainImage(Objects.requireNonNull(saved.get(entry.file()))),
          space.watch(context.progress("save " + entry.disk().device())));
    } catch (IOException | VarveException e) {
      VarveException problem = Problems.of(e);
      String otherwise = entry.original().isDevice() ? "" : " " + OriginalLayout.moveAway(entry);
      if (problem.code() == ProblemCode.NO_SPACE) {
        throw new StoreException(
            ProblemCode.NO_SPACE,
            "pool '%s' has too little free space to save the present state of %s, so no image was changed"
                .formatted(mirror.poolDir().row().name(), entry.path()),
            "Free some space on its file system." + otherwise,
            e);
      }
      if (problem.code() == ProblemCode.CORRUPT_IMAGE || problem.code() == ProblemCode.IO_ERROR) {
        throw new StoreException(
            problem.code(),
            "the present state of %s cannot be saved, so no image was changed: %s"
                .formatted(entry.path(), problem.reason()),
            "Repair it." + otherwise,
            e);
      }
      throw e;
    }
  }

  private void markComplete(DiskAddress address) {
    ResolvedDisk mirror = resolve(address);
    mirrors.update(mirror, row -> row.withPull(mirror.disk().activeLayer(), null));
  }

  /// Makes an image equal to a snapshot, durably, reads it back, and records it as the source of
  /// its mirror.
  ///
  /// @param changes the only ranges in which an existing image differs; null to compare all
  public void write(
      Entry entry,
      Action action,
      DiskAddress mirror,
      SnapshotContent content,
      @Nullable List<SnapshotContent.Extent> changes)
      throws IOException {
    Chain lock = saved.remove(entry.file());
    if (lock != null) {
      lock.close();
    }
    OriginalFile original = entry.original();
    Progress reported = context.progress("write " + entry.disk().device());
    Progress progress =
        (done, total) -> {
          context.step("restore", "write");
          reported.advance(done, total);
        };
    OriginalFile.Reports reports =
        new OriginalFile.Reports(
            progress,
            context.progress("read back " + entry.disk().device()),
            context.config().progress()::warning);
    if (action == Action.REPLACE && original.isDevice()) {
      original.format(content.size());
    }
    if (action == Action.OVERWRITE || (action == Action.REPLACE && original.isDevice())) {
      original.overwrite(content, changes, reports);
    } else if (action != Action.KEEP) {
      original.create(content, action == Action.REPLACE, reports);
    }
    if (action != Action.KEEP) {
      InPlaceDriver.of(vm).imageWritten(mirrors, resolve(mirror), content.size());
    }
    context.step("restore", "written");
    mirrors.update(
        resolve(mirror),
        row ->
            Placeholder.is(row.device())
                ? row.withSource(row.device(), Placeholder.SOURCE.description(), true)
                : row.withSource(row.device(), entry.path().toString(), row.medium()));
  }

  /// Records these mirrors as the VM's, in place of others that had their devices. Call it once
  /// they have been reverted.
  ///
  /// @param restored by device
  public void record(SequencedMap<String, DiskAddress> restored, String uuid) throws IOException {
    recordDirect(restored, uuid);
    restored.values().forEach(this::markComplete);
  }

  /// Like [#record], for mirrors without data.
  public void recordDirect(SequencedMap<String, DiskAddress> restored, String uuid)
      throws IOException {
    List<String> addresses =
        new ArrayList<>(
            restored.values().stream().map(each -> each.diskOnly().toString()).toList());
    List<ResolvedDisk> displaced = new ArrayList<>();
    for (String address : new VmMembership(context).of(vm).disks()) {
      ResolvedDisk other = resolve(DiskAddress.parseDisk(address));
      if (addresses.contains(address)) {
        continue;
      }
      if (restored.containsKey(mirrors.row(other).device())) {
        displaced.add(other);
      } else {
        addresses.add(address);
      }
    }
    new VmMembership(context).addDetached(vm.name(), displaced);
    mirrors.connector().catalog().recordDisks(vm.name(), addresses);
    restored.forEach((device, address) ->
        mirrors.update(
            resolve(address),
            row ->
                row.withDomain(uuid)
                    .withSource(device, Objects.requireNonNull(row.source()), row.medium())));
  }

  @Override
  public void close() throws IOException {
    for (Chain chain : saved.values()) {
      chain.close();
    }
  }
}
