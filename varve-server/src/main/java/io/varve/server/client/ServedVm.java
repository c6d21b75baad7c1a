// SPDX-License-Identifier: Apache-2.0
package io.varve.server.client;

import io.varve.engine.vm.InsideSnapshots;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The disks that clients of a server have open, as the engine sees the disks of a VM.
final class ServedVm implements RunningVm {
  private static final String CURE = "Shut the VM down, then try again.";

  /// Layers that a chain in the server may have. Nothing there nests as deep as the chain.
  private static final int DEEPEST = Integer.MAX_VALUE;

  private final ServerOrders server;
  private final List<String> only;
  private ServerOrders.Open open;
  private List<ServerOrders.Disk> own;

  /// @param only the disks of one VM; empty for all that clients have open
  ServedVm(ServerOrders server, List<String> only) throws IOException {
    this.server = server;
    this.only = only;
    this.open = server.open();
    this.own = own();
  }

  void refresh() throws IOException {
    open = server.open();
    own = own();
  }

  private List<ServerOrders.Disk> own() {
    return open.disks().stream()
        .filter(disk -> only.isEmpty() || only.contains(disk.address()))
        .toList();
  }

  private List<String> names() {
    return own.stream().map(ServerOrders.Disk::address).toList();
  }

  /// True if the server has just started, and has yet to open a disk of this VM.
  boolean lacksAny() {
    return own.size() < only.size() && open.beginning();
  }

  @Override
  public VmState state() {
    return VmState.RUNNING;
  }

  @Override
  public int mostLayers() {
    return DEEPEST;
  }

  @Override
  public List<VmDisk> disks() {
    return own.stream().map(ServerOrders.Disk::disk).toList();
  }

  @Override
  public boolean isOpening() {
    return open.opening();
  }

  @Override
  public boolean flushesBehind() {
    return true;
  }

  @Override
  public SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder order) throws VmException {
    if (order.memory() != null) {
      throw new VmException(
          "the VM's disks are served by varve serve, so QEMU cannot save its memory atomically with"
              + " their snapshot",
          "Omit --memory. Or let the VM open its files directly: shut it down, then varve detach"
              + " DISK.");
    }
    if (order.quiesce()) {
      throw new VmException(
          "the VM is registered only by its disks, so Varve cannot reach its guest agent",
          "Omit --quiesce. Or register its monitor: varve vm remove NAME, then varve vm add NAME"
              + " --libvirt DOMAIN, or --qmp SOCKET.");
    }
    List<String> leftOut =
        only.stream()
            .filter(disk -> !names().contains(disk))
            .map(disk -> "Disk '" + disk + "' is left out: no client has it open.")
            .toList();
    return new SwitchOutcome(0, false, server.switchTo(layers), leftOut);
  }

  @Override
  public void keep(List<String> used) throws VmException {
    if (!names().containsAll(used)) {
      server.keep(used);
    }
  }

  /// The server does it all, also where this program ends meanwhile.
  @Override
  public boolean revert(String vm, String snapshot, @Nullable String keepAs) throws VmException {
    server.revert(vm, names(), snapshot, keepAs);
    return true;
  }

  @Override
  public void restartOn(List<NewLayer> layers) throws VmException {
    throw new VmException(
        "a client of the server has the disk open, and would not notice the change", CURE);
  }

  @Override
  public boolean lookAgain(VmDisk disk, @Nullable String base) throws VmException {
    return server.lookAgain(disk.device());
  }

  /// An order that is under way is waited for. One that has not arrived finds no file any more.
  @Override
  public void recover(List<NewLayer> unused, boolean thaw) throws VmException {
    server.settle();
  }

  /// Clients ask for disks by name.
  @Override
  public void moved(List<NewLayer> layers) {}

  @Override
  public InsideSnapshots inside() throws VmException {
    throw new VmException("the server does not support compute snapshots", CURE);
  }

  @Override
  public String program() {
    return "varve serve";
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
  public void goOn(SavedMemory memory) throws VmException {
    throw new VmException("the server cannot save or load VM memory", "");
  }

  @Override
  public void close() {}
}
