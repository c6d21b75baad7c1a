// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.Freeze;
import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.GuestMigration;
import io.varve.engine.vm.InsideSnapshots;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NonFileDisk;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmState;
import io.varve.vm.MemoryBudget;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/// A VM of plain QEMU behind its monitor.
final class QmpVm implements RunningVm {
  /// Longer than a guest stays frozen.
  static final Duration LONGEST_EXIT = Duration.ofSeconds(15);

  /// A busy guest is slow to release a disk.
  private static final Duration LONGEST_PARTING = Duration.ofSeconds(20);

  /// Shorter than other programs wait for the monitor.

  private static final Duration LONGEST_THAW = Duration.ofSeconds(2);

  private final Monitor monitor;
  private final RandomGenerator chance;
  private final ImageSnapshots inside;
  private @Nullable BlockNodes nodes;
  private @Nullable OwnFiles files;
  private int ordersBefore;

  /// @param chance for numbers that no other client of the guest's agent has sent
  QmpVm(Monitor monitor, RandomGenerator chance) {
    this.monitor = monitor;
    this.chance = chance;
    this.inside = new ImageSnapshots(monitor, this::guest, () -> ownFiles().omissions());
  }

  @Override
  public VmState state() throws VmException {
    if (MemoryLoad.isAwaited(monitor)) {
      return VmState.WAITING;
    }
    return monitor.isRunning() ? VmState.RUNNING : VmState.PAUSED;
  }

  /// The VM's disks, cached until the next command that may change them, because the query delays
  /// the guest's I/O. Nodes of backing chains may be missing.
  private BlockNodes nodes() throws VmException {
    BlockNodes known = nodes;
    if (known == null || ordersBefore != monitor.orders()) {
      known = ShortLook.orFull(monitor);
      nodes = known;
      ordersBefore = monitor.orders();
    }
    return known;
  }

  @Override
  public List<VmDisk> disks() throws VmException {
    return nodes().devices().stream()
        .filter(device -> !device.isFlash())
        .map(BlockNodes.Device::disk)
        .toList();
  }

  @Override
  public List<NonFileDisk> nonFileDisks() throws VmException {
    List<NonFileDisk> disks = new ArrayList<>(nodes().others());
    disks.addAll(GuestDevices.storage(monitor));
    return disks;
  }

  @Override
  public List<ServedDisk> served() throws VmException {
    List<ServedDisk> disks = new ArrayList<>();
    nodes().served().forEach(each -> disks.add(each.disk()));
    VhostDisk.all(monitor).forEach(each -> disks.add(each.disk()));
    return disks;
  }

  @Override
  public boolean sharesMemory() throws VmException {
    return VhostDisk.sharesMemory(monitor);
  }

  @Override
  public void pause() throws VmException {
    // Only a revert pauses a VM, and a reset follows.
    Preconditions.requireNoMigration(monitor);
    GuestReset.requirePossible(monitor);
    monitor.ask("stop");
  }

  @Override
  public void suspend() throws VmException {
    Preconditions.requireNoMigration(monitor);
    monitor.ask("stop");
  }

  @Override
  public void reset() throws VmException {
    GuestReset.run(monitor);
  }

  @Override
  public void powerOff() throws VmException {
    monitor.ask("quit");
  }

  @Override
  public void resume() throws VmException {
    monitor.ask("cont");
  }

  @Override
  public boolean hasAgent() throws VmException {
    return AgentSocket.isConnected(monitor);
  }

  @Override
  public boolean isWindows() throws VmException {
    try (GuestFreeze guest = guest()) {
      return guest.isWindows();
    }
  }

  @Override
  public Freeze freeze() throws VmException {
    return guest();
  }

  @Override
  public boolean thaw() throws VmException {
    Path agent = AgentSocket.find(monitor).orElse(null);
    if (agent == null) {
      return true;
    }
    long number = chance.nextLong(1, 1L << 52);
    return monitor.isRunning() && GuestFreeze.thaw(agent, number, LONGEST_THAW, LONGEST_THAW);
  }

  @Override
  public void setClock(InstantSource time) throws VmException {
    GuestClock.setTo(monitor, chance.nextLong(1, 1L << 52), time);
  }

  @Override
  public String plug(GivenDisk disk) throws VmException {
    requireGuest();
    return new Plug(monitor, nodes(), disk, LONGEST_PARTING).in();
  }

  @Override
  public @Nullable String unplug(GivenDisk disk) throws VmException {
    requireGuest();
    return new Plug(monitor, nodes(), disk, LONGEST_PARTING).out();
  }

  @Override
  public boolean switchesForMerges() {
    return true;
  }

  @Override
  public SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder order) throws VmException {
    try (ExitDelay _ = new ExitDelay(longestExit(order))) {
      return change(layers, order);
    }
  }

  static Duration longestExit(SwitchOrder order) {
    return order.quiesce() ? LONGEST_EXIT.plus(order.freezeTimeoutOrDefault()) : LONGEST_EXIT;
  }

  private SwitchOutcome change(List<NewLayer> layers, SwitchOrder order) throws VmException {
    requireGuest();
    Path memory = order.memory();
    if (memory != null && order.quiesce()) {
      throw new VmException(
          "a snapshot with memory includes the guest's unwritten data, and needs no"
              + " frozen file systems",
          "Use either --memory or --quiesce.");
    }
    SwitchOrder.Step whilePaused = order.whilePaused();
    LayerSwitch disks = new LayerSwitch(monitor, layers, nodes());
    List<String> warnings = new ArrayList<>(disks.warnings());
    warnings.addAll(ownFiles().omissions());
    if (memory != null) {
      warnings.addAll(resumeWarnings());
      MemoryBudget budget = new MemoryBudget(memory, inside.memoryBytes(), order.reserve());
      return new MemorySwitch(
              monitor, disks, budget, Objects.requireNonNullElse(whilePaused, () -> {}))
          .run()
          .and(warnings);
    }
    if (order.quiesce()) {
      try (GuestFreeze guest = guest()) {
        return new QuietSwitch(monitor, disks, guest)
            .run(order.freezeTimeoutOrDefault())
            .and(warnings);
      }
    }
    disks.prepare();
    disks.flush();
    long start = System.nanoTime();
    if (whilePaused == null) {
      disks.run();
    } else {
      switchPaused(disks, whilePaused);
    }
    Duration pause = Duration.ofNanos(System.nanoTime() - start);
    return new SwitchOutcome(0, false, pause, monitor.lostWrites()).and(warnings);
  }

  private void switchPaused(LayerSwitch disks, SwitchOrder.Step whilePaused) throws VmException {
    Standstill still = new Standstill(monitor);
    boolean runs = still.mark();
    try {
      if (runs) {
        still.stop();
      }
      disks.run();
      whilePaused.run();
    } finally {
      if (runs) {
        still.go();
      }
    }
  }

  private List<String> resumeWarnings() throws VmException {
    List<String> added = GuestDevices.hotPlugged(monitor);
    return added.isEmpty()
        ? List.of()
        : List.of(
            "The recorded command line lacks these hot-plugged devices: %s. Add them to the new"
                    .formatted(String.join(", ", added))
                + " QEMU with device_add before 'varve vm resume', or the memory cannot be"
                + " loaded.");
  }

  private void requireGuest() throws VmException {
    if (MemoryLoad.isAwaited(monitor)) {
      throw new VmException(
          "the VM is waiting for its memory and has no guest yet",
          "Resume it first: varve vm resume NAME.");
    }
  }

  private GuestFreeze guest() throws VmException {
    if (!monitor.isRunning()) {
      throw new VmException(
          "the VM is paused, so its guest cannot freeze file systems",
          "Resume the VM, or omit --quiesce.");
    }
    Path agent =
        AgentSocket.find(monitor)
            .orElseThrow(() ->
                new VmException(
                    "the VM has no port for a guest agent",
                    "Start it with -device virtserialport,name=org.qemu.guest_agent.0 and a"
                        + " chardev, or omit --quiesce."));
    return new GuestFreeze(agent, monitor.patience(), chance);
  }

  @Override
  public void grow(VmDisk disk, long size) throws VmException {
    requireGuest();
    Preconditions.requireNoMigration(monitor);
    BlockNodes.Device device = nodes().require(disk);
    Preconditions.requireQcow2(device);
    // QEMU notifies only a device that is attached to the resized node. A node in between may
    // hide a part of the image, such as a LUKS header.
    long hidden = device.top().size() - device.stack().getFirst().size();
    monitor.ask("block_resize", "node-name", device.root(), "size", size - hidden);
  }

  /// QEMU runs the commands of all monitors one at a time.
  @Override
  public void awaitGrowth(VmDisk disk) throws VmException {
    monitor.ask("query-status");
  }

  /// virtio-blk does. Devices such as IDE disks keep their size across a reset.
  @Override
  public boolean rereadsSize(VmDisk disk) throws VmException {
    return nodes().require(disk).path().endsWith("/virtio-backend");
  }

  @Override
  public GuestMigration migration() {
    return new QmpMigration(monitor);
  }

  @Override
  public boolean hasGenerationId() throws VmException {
    try {
      return monitor.ask("query-vm-generation-id").has("return");
    } catch (RefusalException _) {
      // QEMU has no other way to say that the device is absent.
      return false;
    }
  }

  @Override
  public InsideSnapshots inside() {
    return inside;
  }

  @Override
  public void restartOn(List<NewLayer> layers) throws VmException {
    restart(layers, true);
  }

  @Override
  public void checkRestart(List<VmDisk> disks) throws VmException {
    requireGuest();
    BlockNodes all = BlockNodes.of(monitor);
    List<BlockNodes.Device> devices = new ArrayList<>();
    for (VmDisk disk : disks) {
      devices.add(all.require(disk));
    }
    Preconditions.requireReplaceable(monitor, all, devices);
  }

  @Override
  public void standOn(List<NewLayer> layers) throws VmException {
    restart(layers, false);
  }

  private void restart(List<NewLayer> layers, boolean goes) throws VmException {
    try (ExitDelay _ = new ExitDelay(LONGEST_EXIT)) {
      requireGuest();
      new Restart(monitor).on(layers, goes);
    }
  }

  @Override
  public boolean lookAgain(VmDisk disk, @Nullable String base) throws VmException {
    return new ChainLook(monitor).at(disk, base);
  }

  @Override
  public void recover(List<NewLayer> unused, boolean thaw) throws VmException {
    new Mending(monitor, chance).run(unused, thaw);
  }

  /// Nothing stores what plain QEMU is started with.
  @Override
  public void moved(List<NewLayer> layers) {}

  @Override
  public String program() throws VmException {
    return "QEMU " + monitor.version();
  }

  @Override
  public String definition() throws VmException {
    return monitor
        .process()
        .orElseThrow(() ->
            new VmException(
                "cannot read the command line of the VM on " + monitor.socket(),
                "Run Varve on the VM's host, as the user of QEMU or as root."))
        .commandLine();
  }

  @Override
  public List<VmFile> files() throws VmException {
    return ownFiles().files();
  }

  @Override
  public List<FirmwareStore> firmware() throws VmException {
    return ownFiles().unlocated();
  }

  /// They do not change while QEMU runs.
  private OwnFiles ownFiles() throws VmException {
    OwnFiles known = files;
    if (known == null) {
      known = OwnFiles.of(monitor, nodes());
      files = known;
    }
    return known;
  }

  @Override
  public boolean hasNetwork() throws VmException {
    return !monitor
        .ask("human-monitor-command", "command-line", "info network")
        .text("return")
        .isBlank();
  }

  @Override
  public void loadMemory(SavedMemory memory) throws VmException {
    new MemoryLoad(monitor).run(memory, definition());
  }

  @Override
  public void close() {
    inside.close();
    monitor.close();
  }
}
