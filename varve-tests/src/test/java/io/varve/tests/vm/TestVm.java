// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.vm;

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
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/// A VM without a guest, in the tests' own process: it has its disks open as QEMU has, and does as
/// it is told. Varve reaches it at [#address()].
public final class TestVm implements RunningVm {
  private static final ChainOptions OPTIONS = ChainOptions.readWrite(OpenGate.anyPlainFile());

  private final String name;
  private final Map<String, Chain> disks = new TreeMap<>();
  private SwitchOrder lastOrder;
  private boolean freezeLapses;

  /// Starts it; its devices are `vda`, `vdb` and so on.
  public TestVm(String name, Path... files) throws IOException {
    this.name = name;
    for (Path file : files) {
      disks.put("vd" + (char) ('a' + disks.size()), open(file));
    }
    TestVmLink.VMS.put(name, this);
  }

  private static Chain open(Path file) throws IOException {
    return Chain.open(file, LayerFormat.QCOW2, OPTIONS);
  }

  public String address() {
    return TestVmLink.SCHEME + ":" + name;
  }

  /// The power goes.
  public void end() throws IOException {
    TestVmLink.VMS.remove(name);
    for (Chain disk : disks.values()) {
      disk.close();
    }
  }

  @Override
  public VmState state() {
    return VmState.RUNNING;
  }

  @Override
  public List<VmDisk> disks() {
    return disks.entrySet().stream()
        .map(disk -> new VmDisk(disk.getKey(), Path.of(disk.getValue().top().name()), true))
        .toList();
  }

  /// Makes its later freezes end before the switch.
  public void lapseFreezes() {
    freezeLapses = true;
  }

  public SwitchOrder lastOrder() {
    return lastOrder;
  }

  @Override
  public SwitchOutcome switchTo(List<NewLayer> layers, SwitchOrder order) throws VmException {
    lastOrder = order;
    try {
      for (NewLayer layer : layers) {
        Objects.requireNonNull(disks.get(layer.disk().device())).addOverlay(layer.file());
      }
    } catch (IOException e) {
      throw new VmException(e.toString(), "", e);
    }
    return new SwitchOutcome(order.quiesce() && !freezeLapses ? 1 : 0, false, Duration.ofMillis(4));
  }

  @Override
  public void restartOn(List<NewLayer> layers) throws VmException {
    try {
      for (NewLayer layer : layers) {
        Objects.requireNonNull(disks.put(layer.disk().device(), open(layer.file()))).close();
      }
    } catch (IOException e) {
      throw new VmException(e.toString(), "", e);
    }
  }

  @Override
  public boolean lookAgain(VmDisk disk, @Nullable String base) {
    return false;
  }

  @Override
  public void recover(List<NewLayer> unused, boolean thaw) {}

  @Override
  public InsideSnapshots inside() {
    return new TestInside(this);
  }

  Qcow2Layer image(VmDisk disk) {
    return (Qcow2Layer) Objects.requireNonNull(disks.get(disk.device())).top();
  }

  void letGo(VmDisk disk) throws IOException {
    Objects.requireNonNull(disks.remove(disk.device())).close();
  }

  void open(VmDisk disk) throws IOException {
    disks.put(disk.device(), open(disk.file()));
  }

  @Override
  public void moved(List<NewLayer> layers) {}

  @Override
  public String program() {
    return "test";
  }

  @Override
  public String definition() {
    return name;
  }

  @Override
  public List<VmFile> files() {
    return List.of();
  }

  @Override
  public void loadMemory(SavedMemory memory) throws VmException {
    throw new VmException("a VM without a guest has no memory", "");
  }

  /// Ends a connection; the VM goes on.
  @Override
  public void close() {}
}
