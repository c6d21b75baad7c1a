// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.Pause;
import io.varve.engine.vm.InsideSnapshots;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.ServingWriter;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The disks that a server has open, or those of them that belong to one VM. It also stands for a
/// VM that is registered only by its disks, and refuses whatever needs a hypervisor.
final class ServerDisks implements RunningVm {
  private static final String SHUT_DOWN = "Shut the VM down, then try again.";
  private static final Duration POLL = Duration.ofMillis(50);
  private static final int MAX_POLLS = 200;

  private final ServingWriter writer;
  private final List<String> wanted;
  private final List<ServingWriter.Export> open;
  private final VmState state;

  private ServerDisks(
      ServingWriter writer, List<String> wanted, List<ServingWriter.Export> open, VmState state) {

    this.state = state;
    this.writer = writer;
    this.wanted = wanted;
    this.open = open;
  }

  /// @param address see [ServerAddress]; a server's address alone selects all disks that it has
  ///   open
  static RunningVm connect(DiskWriters writers, String address) throws VmException {
    GuestAddress guest = GuestAddress.parse(address);
    Seen seen =
        guest == null ? new Seen(VmState.RUNNING, ServerAddress.disks(address)) : inspect(guest);
    List<String> wanted = seen.disks();
    if (guest != null && wanted.isEmpty()) {
      throw new VmGoneException("it has no disk from varve serve any more", null);
    }
    ServingWriter writer = writers.connect(address);
    List<ServingWriter.Export> open = awaitOpen(writer, wanted);
    if (!wanted.isEmpty() && open.isEmpty()) {
      throw new VmGoneException("no client of the server has " + String.join(", ", wanted), null);
    }
    // If the VM is off, another client has its disks open, so it counts as running.
    VmState state = seen.state() == VmState.OFF ? VmState.RUNNING : seen.state();
    return new ServerDisks(writer, wanted, open, state);
  }

  /// Waits for a server that is starting. Otherwise a snapshot of the VM would omit disks.
  private static List<ServingWriter.Export> awaitOpen(ServingWriter writer, List<String> wanted)
      throws VmException {
    for (int i = 0; i < MAX_POLLS; i++) {
      ServingWriter.Status status = writer.status();
      List<ServingWriter.Export> open =
          status.open().stream()
              .filter(export -> wanted.isEmpty() || wanted.contains(export.address()))
              .toList();
      if (open.size() >= wanted.size() || !status.starting()) {
        return open;
      }
      Pause.REAL.pause(POLL);
    }
    throw new VmException(
        "varve serve has just started, and has not opened all disks of the VM yet",
        "Try again in a moment.");
  }

  private List<String> names() {
    return open.stream().map(ServingWriter.Export::address).toList();
  }

  @Override
  public VmState state() {
    return state;
  }

  @Override
  public List<VmDisk> disks() {
    return open.stream().map(ServingWriter.Export::disk).toList();
  }

  @Override
  public int mostLayers() {
    return writer.mostLayers();
  }

  @Override
  public boolean flushesBehind() {
    return writer.flushesBehind();
  }

  @Override
  public boolean switchesForMerges() {
    return writer.switchesForMerges();
  }

  @Override
  public SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder request) throws VmException {
    return writer
        .switchTo(layers, request)
        .and(
            wanted.stream()
                .filter(disk -> !names().contains(disk))
                .map(disk -> "Disk '" + disk + "' is left out: no client has it open.")
                .toList());
  }

  @Override
  public boolean revert(
      String vm, String snapshot, @Nullable String keepAs, @Nullable Instant keepUntil)
      throws VmException {
    writer.revert(vm, names(), snapshot, keepAs, keepUntil);
    return true;
  }

  @Override
  public void restartOn(List<NewLayer> layers) throws VmException {
    throw new VmException(
        "a client of the server has the disk open, and would not notice the change", SHUT_DOWN);
  }

  @Override
  public boolean lookAgain(VmDisk disk, @Nullable String base) throws VmException {
    return writer.lookAgain(disk, base);
  }

  @Override
  public void recover(List<NewLayer> unused, boolean thaw) throws VmException {
    writer.recover(unused, thaw);
  }

  /// Clients request disks by name, so no definition changes.
  @Override
  public void moved(List<NewLayer> layers) {}

  @Override
  public InsideSnapshots inside() throws VmException {
    throw new VmException("the server does not support compute snapshots", SHUT_DOWN);
  }

  @Override
  public long memoryBytes() {
    return 0;
  }

  @Override
  public String program() {
    return writer.program();
  }

  @Override
  public String definition() {
    return program();
  }

  @Override
  public List<VmFile> files() {
    return List.of();
  }

  @Override
  public void loadMemory(SavedMemory memory) throws VmException {
    throw ServingWriter.noGuest("load its memory", "Start it normally.");
  }

  @Override
  public void close() {}

  /// @param disks those that the VM gets from the server
  private record Seen(VmState state, List<String> disks) {}

  /// Queries the hypervisor for the VM's state and served disks.
  private static Seen inspect(GuestAddress address) throws VmException {
    try (RunningVm vm = VmConnector.hypervisor(address.guest(), address.guest()).vm()) {
      return new Seen(
          vm.state(),
          vm.served().stream()
              .filter(disk -> ServerAddress.serves(address.server(), disk))
              .map(ServedDisk::name)
              .toList());
    }
  }
}
