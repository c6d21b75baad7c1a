// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.snapshot.storage;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.journal.Journal;
import io.varve.engine.internal.journal.StepListOperation;
import io.varve.engine.internal.journal.Steps;
import io.varve.engine.internal.lifecycle.PendingRemark;
import io.varve.engine.internal.machine.GuestSwitch;
import io.varve.engine.internal.machine.LiveDisk;
import io.varve.engine.internal.machine.Runner;
import io.varve.engine.internal.machine.VmCatalog;
import io.varve.engine.internal.machine.VmConnector;
import io.varve.engine.internal.open.NewImage;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.Fence;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.LayerFreezer;
import io.varve.engine.internal.pool.PoolAccess;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.state.StateFolder;
import io.varve.engine.internal.state.StateRecord;
import io.varve.engine.internal.state.VmStateWriter;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Standing;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.ffi.Fd;
import io.varve.ffi.SystemCallException;
import io.varve.image.qcow2.FirstTables;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Info;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.threads.Together;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/// Takes storage snapshots of disks that a VM has open, all at one instant. The next overlays are
/// complete and durable before the VM writes into them: from then on the snapshots exist. Most of
/// what it has written is durable by then too, unless it flushes that while its guest goes on. What
/// is kept beside the disks is whole before the headers of the old layers name the snapshots: see
/// [io.varve.engine.internal.state.StateFolder].
///
/// An answer of the VM may be lost, so recovery never repeats the order: see [LiveSwitch].
public final class TakeLiveSnapshot extends StepListOperation<TakeLiveSnapshot.Taken> {
  /// @param group all disks, as [LiveGroup] has them
  /// @param state what is kept beside them; null for nothing, and where an older Varve began the
  ///   operation
  record Taken(
      UUID disk,
      UUID layer,
      UUID next,
      UUID snapshot,
      String name,
      boolean automatic,
      long when,
      String group,
      @Nullable UUID state,
      String vm,
      String device,
      boolean quiesce,
      boolean memory,
      @Nullable String remark) {
    /// The same as of a disk at rest.
    private TakeSnapshot.Taken atRest() {
      return new TakeSnapshot.Taken(
          disk, layer, next, snapshot, name, automatic, when, group, remark, null);
    }
  }

  /// A disk that is about to get another layer.
  private record Ready(
      Runner writer,
      LiveDisk disk,
      LayerRow active,
      Standing standing,
      Qcow2Info info,
      List<Integer> tables,
      UUID next) {
    private PoolSite site() {
      return disk.found().site();
    }
  }

  /// L2 tables that an overlay has from the start, so that the guest's next write need not wait for
  /// one. Each stands for 256 MiB of the disk or more.
  private static final int TABLES = 8;

  private final TakeSnapshot atRest;
  private final VmConnector runners;

  public TakeLiveSnapshot(
      Context context, Journal journal, TakeSnapshot atRest, VmConnector runners) {
    super("snapshot-live", Taken.class, context, journal);
    this.atRest = atRest;
    this.runners = runners;
  }

  /// Takes them, under the locks of all families; the name is free on each disk.
  ///
  /// @param whole true if these are all disks of the VM that lie in pools
  public SwitchOutcome take(
      Runner runner,
      List<LiveDisk> disks,
      String name,
      VmSnapshotSpec spec,
      boolean whole,
      PendingRemark remark)
      throws IOException {
    Switcher switcher = (layers, order) -> runner.vm().switchTo(layers, order);
    return take(runner, ready(runner, disks), switcher, name, spec, whole, false, remark);
  }

  /// Switches all disks, which come in the order of the operation.
  private interface Switcher {
    SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder order) throws IOException;
  }

  /// Takes the snapshot of a whole VM that has served disks beside its files. Each writer's disks
  /// are a [LiveGroup] of their own. The VM state belongs to the served ones, which switch last.
  public SwitchOutcome takeMixed(
      Runner guest,
      List<LiveDisk> files,
      Runner server,
      List<LiveDisk> served,
      String name,
      VmSnapshotSpec spec,
      PendingRemark remark)
      throws IOException {
    List<Ready> ready = new ArrayList<>(ready(server, served));
    ready.addAll(ready(guest, files));
    GuestSwitch both = GuestSwitch.of(runners, server, guest);
    Switcher switcher =
        (layers, order) ->
            both.run(
                layers.subList(0, served.size()),
                layers.subList(served.size(), layers.size()),
                order);
    return take(guest, ready, switcher, name, spec, true, false, remark);
  }

  /// Takes one of a single disk of a VM.
  ///
  /// @param automatic Varve needs it for something else
  public void takeOne(
      Runner runner, LiveDisk disk, String name, boolean automatic, PendingRemark remark)
      throws IOException {
    List<Ready> ready = ready(runner, List.of(disk));
    Switcher switcher = (layers, order) -> runner.vm().switchTo(layers, order);
    take(runner, ready, switcher, name, VmSnapshotSpec.PLAIN, false, automatic, remark);
  }

  private SwitchOutcome take(
      Runner runner,
      List<Ready> ready,
      Switcher switcher,
      String name,
      VmSnapshotSpec spec,
      boolean whole,
      boolean automatic,
      PendingRemark remark)
      throws IOException {
    List<LiveDisk> disks = ready.stream().map(Ready::disk).toList();
    // Of such a snapshot there is nothing to note but that the server had the disk open.
    UUID state = automatic && runner.isServer() ? null : context.newId();
    List<Taken> all = taken(ready, name, spec, state, automatic, remark);
    List<Journal.Part> parts = new ArrayList<>();
    for (int i = 0; i < all.size(); i++) {
      parts.add(part(ready.get(i).site(), disks.get(i).found().disk().family(), all.get(i)));
    }
    List<VmStateWriter> kept = new ArrayList<>();
    List<SwitchOutcome> outcome = new ArrayList<>();
    runAll(
        this,
        parts,
        first -> {
          first.onFailure(runner::close);
          if (state != null) {
            first.step("state", () -> kept.add(begin(state, runner, disks, all, spec, whole)));
          }
          first
              .step("overlay", () -> overlays(ready, all))
              .step("flush", () -> flushAhead(ready, spec))
              .step(
                  "switch",
                  () -> {
                    Path memory = spec.memory() ? kept.getFirst().memory() : null;
                    SwitchOrder order =
                        new SwitchOrder(spec.quiesce(), memory, spec.freezeTimeout());
                    outcome.add(switcher.switchTo(layers(ready), order));
                  })
              .step(null, () -> decide(new LiveGroup(context, first), all));
          if (state != null) {
            first
                .step(
                    "seal",
                    () ->
                        kept.getFirst()
                            .seal(
                                VmStateWriter.reached(outcome.getFirst()),
                                whole ? runner.vm()::files : List::of))
                .step("complete", () -> kept.getFirst().complete());
          }
        });
    return state == null ? outcome.getFirst() : kept.getFirst().with(outcome.getFirst());
  }

  private static void decide(LiveGroup first, List<Taken> all) throws IOException {
    first.decide();
    if (!all.getLast().group.equals(all.getFirst().group)) {
      first.decide(all.getLast().group);
    }
  }

  /// The caller's thread alone asks the books and the VM, and draws ids.
  private List<Ready> ready(Runner runner, List<LiveDisk> disks) throws IOException {
    List<LayerRow> active = new ArrayList<>();
    List<UUID> next = disks.stream().map(_ -> context.newId()).toList();
    for (LiveDisk disk : disks) {
      disk.requireShallow(context, runner);
      active.add(Layers.active(context, disk.found().disk()));
      ServedBitmaps.warnIfLost(context, runners, disk.found(), active.getLast());
    }
    int tables = runner.vm().flushesBehind() ? 0 : TABLES;
    return Together.map(
        places(disks), i -> ready(runner, disks.get(i), active.get(i), next.get(i), tables));
  }

  private static List<Integer> places(List<?> list) {
    return IntStream.range(0, list.size()).boxed().toList();
  }

  /// @param most tables that the overlay gets
  private Ready ready(Runner writer, LiveDisk disk, LayerRow active, UUID next, int most)
      throws IOException {
    PoolSite site = disk.found().site();
    Standing standing = Standing.of(context, site, active);
    try (Qcow2Layer layer = LayerFiles.openToLook(site.file(active))) {
      LayerFiles.requireLayer(layer, active.id());
      TakeSnapshot.requireNoComputeSnapshots(layer.info(), disk.found().address());
      List<Integer> tables = most == 0 ? List.of() : FirstTables.of(layer.storage(), most);
      return new Ready(writer, disk, active, standing, layer.info(), tables, next);
    }
  }

  private List<Taken> taken(
      List<Ready> ready,
      String name,
      VmSnapshotSpec spec,
      @Nullable UUID state,
      boolean automatic,
      PendingRemark remark) {
    return ready.stream()
        .map(each ->
            new Taken(
                each.disk.found().disk().id(),
                each.active.id(),
                each.next,
                context.newId(),
                name,
                automatic,
                Math.max(context.now(), each.active.createdMillis() + 1),
                group(ready, each.writer),
                each.writer.equals(ready.getFirst().writer) ? state : null,
                each.writer.name(),
                each.disk.open().device(),
                spec.quiesce(),
                spec.memory(),
                remark.encode()))
        .toList();
  }

  private static String group(List<Ready> ready, Runner writer) {
    return LiveGroup.Member.encode(
        ready.stream()
            .filter(each -> each.writer.equals(writer))
            .map(each -> new LiveGroup.Member(each.site().row().id(), each.active.id(), each.next))
            .toList());
  }

  private VmStateWriter begin(
      UUID id,
      Runner runner,
      List<LiveDisk> disks,
      List<Taken> all,
      VmSnapshotSpec spec,
      boolean whole)
      throws IOException {
    List<StateRecord.Member> members = new ArrayList<>();
    for (int i = 0; i < disks.size(); i++) {
      members.add(
          new StateRecord.Member(
              disks.get(i).found().site().row().id(),
              disks.get(i).found().disk().id(),
              all.get(i).snapshot,
              disks.get(i).device()));
    }
    StateRecord record =
        new StateRecord(
            id,
            runner.name(),
            all.getFirst().name,
            all.getFirst().when,
            spec.asked(),
            null,
            runner.vm().program(),
            members,
            List.of(),
            whole ? new VmCatalog(context).id(runner.name()).orElse(null) : null);
    return VmStateWriter.begin(
        StateFolder.of(context, disks.getFirst().found().site()),
        record,
        runner.vm(),
        whole,
        disks.getFirst().open().file());
  }

  /// Those of a folder share its flush, and the store writes them side by side.
  private static void overlays(List<Ready> ready, List<Taken> all) throws IOException {
    List<Fence.Action> overlays =
        places(ready).stream()
            .map(i -> Fence.inheriting(() -> overlay(ready.get(i), all.get(i))))
            .toList();
    Together.each(overlays, Fence.Action::run);
    LiveDisk.flushFolders(ready.stream().map(Ready::disk).toList());
  }

  private static void overlay(Ready it, Taken taken) throws IOException {
    Path file = it.site().file(PoolSite.fileName(it.next));
    Qcow2CreateOptions options =
        TakeSnapshot.overlay(it.site(), it.info, it.disk.found().disk(), taken.atRest());
    Fence fence = Fence.of(it.site(), it.active.family());
    PoolAccess.requireFreezable(it.site().file(it.active));
    LayerFiles.make(fence, file, options.withTables(it.tables), it.site().file(it.active), null);
    it.standing.require();
  }

  private static List<NewLayer> layers(List<Ready> ready) {
    return ready.stream()
        .map(each ->
            new NewLayer(
                each.disk.open(), each.site().file(PoolSite.fileName(each.next)), each.next))
        .toList();
  }

  /// So that the VM need not wait for it when it switches. Needs no lock, and no word to the VM.
  private static void flushAhead(List<Ready> ready, VmSnapshotSpec spec) throws IOException {
    // A hypervisor also flushes served disks when it pauses the guest.
    if (!spec.memory() && ready.stream().allMatch(each -> each.writer.vm().flushesBehind())) {
      return;
    }
    for (Ready each : ready) {
      Path file = each.disk.open().file();
      try (Fd fd = Fd.open(file, 0)) {
        fd.fdatasync();
      } catch (SystemCallException e) {
        throw new IOException(file + ": flush: " + e.reason(), e);
      }
    }
  }

  @Override
  protected void list(Steps steps, Taken it) {
    Path next = steps.file(it.next);
    LiveGroup group = new LiveGroup(context, steps);
    boolean thaw = steps.crashed() && it.quiesce;
    steps
        .onRollback(null, () -> group.discardState(it.state))
        .onRollback(
            "undo",
            () -> {
              LiveSwitch.requireLeft(next);
              LayerFiles.undo(steps.fence(), next);
            })
        .onRollback(null, () -> group.letGo(runners, next, thaw))
        .commitPoint(() -> {
          if (steps.crashed() && !group.isServed(runners)) {
            group.reconsider(() -> happened(group, thaw));
          }
          return group.switched(() -> happened(group, thaw))
              && !group.staysOnOldLayer(steps.site(), runners);
        });
    Path old = steps.file(it.layer);
    if (steps.recovering()) {
      steps
          .step(null, () -> group.letGo(runners, null, thaw))
          .step(null, () -> group.follow(runners))
          .step(null, () -> group.completeState(it.state))
          .step("freeze", () -> LayerFiles.relabel(old, it.layer, it.atRest()::label))
          // The operation may have died between the new mode and its flush.
          .step(null, () -> LayerFiles.freeze(old));
      atRest.end(steps, it.atRest(), () -> NewImage.of(next).size());
    } else {
      AtomicLong size = new AtomicLong();
      steps.parallelStep(
          "freeze", () -> size.set(LayerFreezer.freeze(old, it.layer, it.atRest()::label)));
      atRest.end(steps, it.atRest(), size::get);
    }
  }

  private boolean happened(LiveGroup group, boolean thaw) throws IOException {
    if (new LiveSwitch(context, group).happened(runners)) {
      group.replayOldLayers();
      return true;
    }
    group.letAllGo(runners, thaw);
    return false;
  }
}
