// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.machine;

import io.varve.engine.Pause;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.InsideSnapshots;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.ServingWriter;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A VM that spans two processes: a server writes its disks, and a hypervisor, whose address may be
/// unknown, runs its guest. A monitor accepts one connection at a time and the server needs it too,
/// so the hypervisor is connected only on demand.
final class ServedVm implements RunningVm {
  private static final String SHUT_DOWN = "Shut the VM down, then try again.";
  private static final Duration POLL = Duration.ofMillis(50);
  private static final int MAX_POLLS = 200;

  private final ServingWriter writer;
  private final List<String> wanted;
  private final List<ServingWriter.Export> open;
  private final @Nullable GuestAddress address;
  private final VmState state;
  private @Nullable RunningVm guest;

  private ServedVm(
      ServingWriter writer,
      List<String> wanted,
      List<ServingWriter.Export> open,
      @Nullable GuestAddress address,
      VmState state) {
    this.state = state;
    this.writer = writer;
    this.wanted = wanted;
    this.open = open;
    this.address = address;
  }

  /// @param address see [ServerAddress]; a server's address alone selects all disks that it has
  ///   open
  static RunningVm connect(DiskWriters writers, String address) throws VmException {
    GuestAddress guest = GuestAddress.parse(address);
    GuestAddress.Seen seen =
        guest == null
            ? new GuestAddress.Seen(VmState.RUNNING, ServerAddress.disks(address))
            : guest.inspect();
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
    return new ServedVm(writer, wanted, open, guest, state);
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

  private RunningVm guest(GuestAddress known) throws VmException {
    if (guest == null) {
      guest = VmLinks.connect(known.guest());
    }
    return guest;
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
    SwitchOutcome outcome =
        address != null && (request.quiesce() || request.memory() != null)
            ? new GuestSwitch(address, writer, guest(address)).run(layers, List.of(), request)
            : writer.switchTo(layers, request);
    return outcome.and(
        wanted.stream()
            .filter(disk -> !names().contains(disk))
            .map(disk -> "Disk '" + disk + "' is left out: no client has it open.")
            .toList());
  }

  @Override
  public boolean revert(String vm, String snapshot, @Nullable String keepAs) throws VmException {
    close();
    writer.revert(vm, names(), snapshot, keepAs);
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

  /// Saved memory depends on the hypervisor's version.
  @Override
  public String program() throws VmException {
    return address == null ? writer.program() : guest(address).program();
  }

  @Override
  public String definition() throws VmException {
    return address == null ? program() : guest(address).definition();
  }

  @Override
  public String bootDefinition() throws VmException {
    return address == null ? program() : guest(address).bootDefinition();
  }

  @Override
  public List<VmFile> files() throws VmException {
    return address == null ? List.of() : guest(address).files();
  }

  @Override
  public List<FirmwareStore> firmware() throws VmException {
    return address == null ? List.of() : guest(address).firmware();
  }

  @Override
  public void goOn(SavedMemory memory) throws VmException {
    if (address == null) {
      throw ServingWriter.noGuest("load its memory", "Start it normally.");
    }
    guest(address).goOn(memory);
  }

  @Override
  public void close() {
    if (guest != null) {
      guest.close();
      guest = null;
    }
  }
}
