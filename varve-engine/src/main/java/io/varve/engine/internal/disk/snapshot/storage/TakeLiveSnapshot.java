// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.storage;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.history.Timestamps;
import io.varve.engine.internal.access.machine.GuestSwitch;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.LayerFreezer;
import io.varve.engine.internal.store.pool.PoolAccess;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStateWriter;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Standing;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.ffi.Fd;
import io.varve.ffi.SystemCallException;
import io.varve.image.op.internal.FirstTables;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Info;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.threads.Together;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/// Atomically takes storage snapshots of disks that a VM has open. The new overlays are complete
/// and durable before the VM switches to them, and the snapshots exist from that moment. Most of
/// the VM's earlier writes are durable by then too, unless it flushes them while its guest runs.
/// The VM state is complete before the headers of the old layers name the snapshots: see
/// [io.varve.engine.internal.store.state.StateFolder].
///
/// The VM's reply may be lost, so recovery never repeats the request: see [LiveSwitch].
public final class TakeLiveSnapshot extends StepListOperation<TakeLiveSnapshot.Taken> {
  /// @param group all disks of the operation, encoded by [LiveGroup]
  /// @param state the ID of the VM state; null if there is none, or if an earlier release started
  ///   the operation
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
    /// The equivalent record for an offline disk.
    private TakeSnapshot.Taken toOffline() {
      return new TakeSnapshot.Taken(
          disk, layer, next, snapshot, name, automatic, when, group, remark, null);
    }
  }

  /// A disk that has been checked and is about to switch to a new layer.
  private record Ready(
      VmSession writer,
      LiveDisk disk,
      LayerRow active,
      Standing standing,
      Qcow2Info info,
      List<Integer> tables,
      UUID next) {
    private PoolDirectory poolDir() {
      return disk.found().poolDir();
    }
  }

  /// The number of L2 tables that are preallocated in an overlay, so that the guest's next write
  /// does not wait for an allocation. Each maps at least 256 MiB of the disk.
  private static final int TABLES = 8;

  private final TakeSnapshot offline;
  private final VmConnector connector;

  public TakeLiveSnapshot(
      Context context, Journal journal, TakeSnapshot offline, VmConnector connector) {
    super("snapshot-live", Taken.class, context, journal);
    this.offline = offline;
    this.connector = connector;
  }

  /// Takes the snapshots. The caller holds the locks of all families, and the name is unused on
  /// every disk.
  ///
  /// @param whole true if these are all of the VM's disks that are stored in pools
  public SwitchOutcome take(
      VmSession session,
      List<LiveDisk> disks,
      String name,
      VmSnapshotSpec spec,
      boolean whole,
      PendingRemark remark)
      throws IOException {
    Switcher switcher = (layers, request) -> session.vm().switchTo(layers, request);
    return take(session, ready(session, disks), switcher, name, spec, whole, remark);
  }

  /// Switches all disks. The layers are in the same order as the operation's disks.
  private interface Switcher {
    SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder request) throws IOException;
  }

  /// Takes a snapshot of a whole VM that has served disks, and possibly files. Each writer's disks
  /// form a separate [LiveGroup]. The VM state belongs to the served disks, which switch last.
  public SwitchOutcome takeServed(
      VmSession guest,
      List<LiveDisk> files,
      VmSession server,
      List<LiveDisk> served,
      String name,
      VmSnapshotSpec spec,
      PendingRemark remark)
      throws IOException {
    List<Ready> ready = new ArrayList<>(ready(server, served));
    ready.addAll(ready(guest, files));
    GuestSwitch both = GuestSwitch.of(connector, server, guest);
    Switcher switcher =
        (layers, request) ->
            files.isEmpty() && !spec.quiesce() && !spec.memory()
                ? server.vm().switchTo(layers, request)
                : both.run(
                    layers.subList(0, served.size()),
                    layers.subList(served.size(), layers.size()),
                    request);
    return take(guest, ready, switcher, name, spec, true, remark);
  }

  /// The switch of one VM, for which everything has been prepared.
  @FunctionalInterface
  public interface PreparedSwitch {
    SwitchOutcome run() throws IOException;
  }

  /// Runs the switch of a VM together with those of others, while their guests are paused.
  @FunctionalInterface
  public interface Rendezvous {
    SwitchOutcome join(PreparedSwitch own) throws IOException;
  }

  /// Takes a snapshot of a whole VM, whose guest the rendezvous freezes and pauses.
  ///
  /// @param server the writer of `served`; unused if that is empty
  public SwitchOutcome takeInGroup(
      VmSession guest,
      List<LiveDisk> files,
      VmSession server,
      List<LiveDisk> served,
      String name,
      VmSnapshotSpec spec,
      PendingRemark remark,
      Rendezvous rendezvous)
      throws IOException {
    List<Ready> ready = new ArrayList<>(ready(server, served));
    ready.addAll(ready(guest, files));
    Switcher switcher =
        (layers, _) ->
            rendezvous.join(() -> {
              SwitchOutcome first =
                  switchPlain(guest, layers.subList(served.size(), layers.size()));
              return switchPlain(server, layers.subList(0, served.size())).and(first.troubles());
            });
    return take(guest, ready, switcher, name, spec, true, remark);
  }

  private static SwitchOutcome switchPlain(VmSession writer, List<NewLayer> layers)
      throws IOException {
    return layers.isEmpty()
        ? new SwitchOutcome(0, false, Duration.ZERO)
        : writer.vm().switchTo(layers, SwitchOrder.PLAIN);
  }

  /// Takes a snapshot of a single disk of a VM.
  public void takeOne(VmSession session, LiveDisk disk, String name, PendingRemark remark)
      throws IOException {
    List<Ready> ready = ready(session, List.of(disk));
    Switcher switcher = (layers, request) -> session.vm().switchTo(layers, request);
    take(session, ready, switcher, name, VmSnapshotSpec.PLAIN, false, remark);
  }

  private SwitchOutcome take(
      VmSession session,
      List<Ready> ready,
      Switcher switcher,
      String name,
      VmSnapshotSpec spec,
      boolean whole,
      PendingRemark remark)
      throws IOException {
    List<LiveDisk> disks = ready.stream().map(Ready::disk).toList();
    long reserve = spec.memory() ? requireSpaceForMemory(session, ready.getFirst().poolDir()) : 0;
    // An automatic snapshot of a served disk needs no VM state: it would record only that the
    // server had the disk open.
    UUID state = remark.isIncidental() && session.isServer() ? null : context.newId();
    List<Taken> all = taken(ready, name, spec, state, remark);
    List<Journal.Part> parts = new ArrayList<>();
    for (int i = 0; i < all.size(); i++) {
      parts.add(part(ready.get(i).poolDir(), disks.get(i).found().disk().family(), all.get(i)));
    }
    List<VmStateWriter> stateWriter = new ArrayList<>();
    List<SwitchOutcome> outcome = new ArrayList<>();
    runAll(
        this,
        parts,
        first -> {
          first.onFailure(session::close);
          if (state != null) {
            first.step(
                "state", () -> stateWriter.add(begin(state, session, disks, all, spec, whole)));
          }
          first
              .step("overlay", () -> overlays(ready, all))
              .step("flush", () -> flushAhead(ready, spec))
              .step(
                  "switch",
                  () -> {
                    Path memory = spec.memory() ? stateWriter.getFirst().memory() : null;
                    SwitchOrder request =
                        new SwitchOrder(
                            spec.quiesce(), memory, spec.freezeTimeout(), null, reserve);
                    outcome.add(switcher.switchTo(layers(ready), request));
                  })
              .step(null, () -> decide(new LiveGroup(context, first), all));
          if (state != null) {
            first
                .step(
                    "seal",
                    () ->
                        stateWriter
                            .getFirst()
                            .seal(
                                VmStateWriter.reached(outcome.getFirst()),
                                whole ? session.vm()::files : List::of))
                .step("complete", () -> stateWriter.getFirst().complete());
          }
        });
    return state == null ? outcome.getFirst() : stateWriter.getFirst().with(outcome.getFirst());
  }

  /// Returns the pool's reserve.
  private long requireSpaceForMemory(VmSession session, PoolDirectory poolDir) throws IOException {
    FreeSpaceGuard space = FreeSpaceGuard.in(context, poolDir.folder());
    space.requireForMemory(session.name(), session.vm().memoryBytes());
    return space.kept();
  }

  private static void decide(LiveGroup first, List<Taken> all) throws IOException {
    first.decide();
    if (!all.getLast().group.equals(all.getFirst().group)) {
      first.decide(all.getLast().group);
    }
  }

  /// Prepares the disks concurrently. Only the calling thread reads the metadata, queries the VM
  /// and generates IDs.
  private List<Ready> ready(VmSession session, List<LiveDisk> disks) throws IOException {
    List<LayerRow> active = new ArrayList<>();
    List<UUID> next = disks.stream().map(_ -> context.newId()).toList();
    for (LiveDisk disk : disks) {
      disk.requireShallow(context, session);
      active.add(Layers.active(context, disk.found().disk()));
      ServedBitmaps.warnIfLost(context, connector, disk.found(), active.getLast());
    }
    int tables = session.vm().flushesBehind() ? 0 : TABLES;
    return Together.map(
        indexes(disks), i -> ready(session, disks.get(i), active.get(i), next.get(i), tables));
  }

  private static List<Integer> indexes(List<?> list) {
    return IntStream.range(0, list.size()).boxed().toList();
  }

  /// @param maxTables the maximum number of L2 tables to preallocate in the overlay
  private Ready ready(VmSession writer, LiveDisk disk, LayerRow active, UUID next, int maxTables)
      throws IOException {
    PoolDirectory poolDir = disk.found().poolDir();
    Standing standing = Standing.of(context, poolDir, active);
    try (Qcow2Layer layer = LayerFiles.openToInspect(poolDir.file(active))) {
      LayerFiles.requireLayer(layer, active.id());
      TakeSnapshot.requireNoComputeSnapshots(layer.info(), disk.found().address());
      List<Integer> tables =
          maxTables == 0 ? List.of() : FirstTables.of(layer.storage(), maxTables);
      return new Ready(writer, disk, active, standing, layer.info(), tables, next);
    }
  }

  private List<Taken> taken(
      List<Ready> ready,
      String name,
      VmSnapshotSpec spec,
      @Nullable UUID state,
      PendingRemark remark) {
    return ready.stream()
        .map(each ->
            new Taken(
                each.disk.found().disk().id(),
                each.active.id(),
                each.next,
                context.newId(),
                name,
                remark.isIncidental(),
                Timestamps.next(context.now(), each.active.createdMillis()),
                group(ready, each.writer),
                each.writer.equals(ready.getFirst().writer) ? state : null,
                each.writer.name(),
                each.disk.open().device(),
                spec.quiesce(),
                spec.memory(),
                remark.encode()))
        .toList();
  }

  private static String group(List<Ready> ready, VmSession writer) {
    return LiveGroup.Member.encode(
        ready.stream()
            .filter(each -> each.writer.equals(writer))
            .map(each ->
                new LiveGroup.Member(each.poolDir().row().id(), each.active.id(), each.next))
            .toList());
  }

  private VmStateWriter begin(
      UUID id,
      VmSession session,
      List<LiveDisk> disks,
      List<Taken> all,
      VmSnapshotSpec spec,
      boolean whole)
      throws IOException {
    List<StateRecord.Member> members = new ArrayList<>();
    for (int i = 0; i < disks.size(); i++) {
      members.add(
          new StateRecord.Member(
              disks.get(i).found().poolDir().row().id(),
              disks.get(i).found().disk().id(),
              all.get(i).snapshot,
              disks.get(i).device()));
    }
    StateRecord record =
        new StateRecord(
            id,
            session.name(),
            all.getFirst().name,
            all.getFirst().when,
            spec.asked(),
            null,
            session.vm().program(),
            members,
            List.of());
    return VmStateWriter.begin(
        StateFolder.of(context, disks.getFirst().found().poolDir()),
        whole ? new VmMembership(context).identify(record) : record,
        session.vm(),
        whole,
        disks.getFirst().open().file());
  }

  /// Creates the overlays concurrently. Those in the same folder share one flush of that folder.
  private static void overlays(List<Ready> ready, List<Taken> all) throws IOException {
    List<Fence.Action> overlays =
        indexes(ready).stream()
            .map(i -> Fence.inheriting(() -> overlay(ready.get(i), all.get(i))))
            .toList();
    Together.each(overlays, Fence.Action::run);
    LiveDisk.flushFolders(ready.stream().map(Ready::disk).toList());
  }

  private static void overlay(Ready it, Taken taken) throws IOException {
    Path file = it.poolDir().file(PoolDirectory.fileName(it.next));
    Qcow2CreateOptions options =
        TakeSnapshot.overlay(it.poolDir(), it.info, it.disk.found().disk(), taken.toOffline());
    Fence fence = Fence.of(it.poolDir(), it.active.family());
    PoolAccess.requireFreezable(it.poolDir().file(it.active));
    LayerFiles.make(
        fence,
        file,
        options.withTables(FirstTables.translate(it.tables, it.info, options)),
        it.poolDir().file(it.active),
        null);
    it.standing.require();
  }

  private static List<NewLayer> layers(List<Ready> ready) {
    return ready.stream()
        .map(each ->
            new NewLayer(
                each.disk.open(),
                each.poolDir().file(PoolDirectory.fileName(each.next)),
                each.next))
        .toList();
  }

  /// Flushes the old layers in advance, so that the VM does not wait for that during the switch.
  /// This needs neither a lock nor a request to the VM.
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
        .onRollback(null, () -> group.letGo(connector, next, thaw))
        .commitPoint(() -> {
          // An earlier release stored a stamp with its decision, and that decision stands.
          boolean earlier = steps.args().textOrNull("stamp") != null;
          if (steps.crashed() && !earlier && !group.isServed(connector)) {
            group.reconsider(() -> happened(group, thaw));
          }
          return group.switched(() -> happened(group, thaw))
              && !group.staysOnOldLayer(steps.poolDir(), connector);
        });
    Path old = steps.file(it.layer);
    if (steps.recovering()) {
      steps
          .step(null, () -> group.letGo(connector, null, thaw))
          .step(null, () -> group.follow(connector))
          .step(null, () -> group.completeState(it.state))
          .step("freeze", () -> LayerFiles.relabel(old, it.layer, it.toOffline()::label))
          // The operation may have crashed between changing the file's mode and flushing it.
          .step(null, () -> LayerFiles.freeze(old));
      offline.end(steps, it.toOffline(), () -> NewImage.of(next).size());
    } else {
      AtomicLong size = new AtomicLong();
      steps.parallelStep(
          "freeze", () -> size.set(LayerFreezer.freeze(old, it.layer, it.toOffline()::label)));
      offline.end(steps, it.toOffline(), size::get);
    }
  }

  private boolean happened(LiveGroup group, boolean thaw) throws IOException {
    if (new LiveSwitch(context, group).happened(connector)) {
      group.replayOldLayers();
      return true;
    }
    group.letAllGo(connector, thaw);
    return false;
  }
}
