// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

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
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A VM in two programs: Varve's own server has its disks, and QEMU has the rest.
///
/// A monitor serves one program at a time, and the server needs it too. So the VM's own program is
/// connected to only when it is asked.
final class ServedGuest implements RunningVm {
  private final GuestAddress address;
  private final RunningVm server;
  private @Nullable RunningVm guest;

  /// @param server with the disks of this VM alone
  ServedGuest(GuestAddress address, RunningVm server) {
    this.address = address;
    this.server = server;
  }

  private RunningVm guest() throws VmException {
    if (guest == null) {
      guest = VmLinks.connect(address.guest());
    }
    return guest;
  }

  private void leaveGuest() {
    if (guest != null) {
      guest.close();
      guest = null;
    }
  }

  @Override
  public String definition() throws VmException {
    return guest().definition();
  }

  @Override
  public List<VmFile> files() throws VmException {
    return guest().files();
  }

  @Override
  public SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder order) throws VmException {
    return order.quiesce() && order.memory() == null
        ? new FrozenSwitch(address, server, guest(), order.freezeTimeoutOrDefault()).run(layers)
        : server.switchTo(layers, order);
  }

  @Override
  public boolean revert(String vm, String snapshot, @Nullable String keepAs) throws VmException {
    leaveGuest();
    return server.revert(vm, snapshot, keepAs);
  }

  @Override
  public VmState state() throws VmException {
    return server.state();
  }

  @Override
  public List<VmDisk> disks() throws VmException {
    return server.disks();
  }

  @Override
  public boolean isOpening() {
    return server.isOpening();
  }

  @Override
  public int mostLayers() {
    return server.mostLayers();
  }

  @Override
  public boolean flushesBehind() {
    return server.flushesBehind();
  }

  @Override
  public void restartOn(List<NewLayer> layers) throws VmException {
    server.restartOn(layers);
  }

  @Override
  public boolean lookAgain(VmDisk disk, @Nullable String base) throws VmException {
    return server.lookAgain(disk, base);
  }

  @Override
  public void recover(List<NewLayer> unused, boolean thaw) throws VmException {
    server.recover(unused, thaw);
  }

  @Override
  public void moved(List<NewLayer> layers) throws VmException {
    server.moved(layers);
  }

  @Override
  public InsideSnapshots inside() throws VmException {
    return server.inside();
  }

  @Override
  public String program() throws VmException {
    return server.program();
  }

  @Override
  public void goOn(SavedMemory memory) throws VmException {
    server.goOn(memory);
  }

  @Override
  public void close() {
    leaveGuest();
    server.close();
  }
}
