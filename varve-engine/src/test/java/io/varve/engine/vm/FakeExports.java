// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.ExportControl;
import io.varve.engine.serve.ServerEndpoint;
import io.varve.engine.view.Internals;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The home's server, with the disks of one [FakeVm]. It has them open and attached while that VM
/// runs. Like the real one, it needs their locks to open them.
public final class FakeExports implements ServerEndpoint, ServingWriter {
  private final Varve varve;
  private final FakeVm guest;
  private final Path sockets;
  private final List<String> names;
  private @Nullable FakeVm writer;

  /// Gives these disks to the guest as `sda`, `sdb` and so on, and opens them.
  public FakeExports(Varve varve, FakeVm guest, Path sockets, List<String> names)
      throws VmException {
    this.varve = varve;
    this.guest = guest;
    this.sockets = sockets;
    this.names = names;
    guest.exports = this;
    Internals.of(varve).diskHost().announce(address());
    registerWith(varve);
    open();
  }

  public String address() {
    return "serve:" + sockets.resolve("varve-api.sock");
  }

  /// Makes it reachable from another engine.
  public void registerWith(Varve engine) {
    Internals.of(engine).diskHost().register(address(), this);
  }

  /// Writes to the last disk.
  public void write(long at, int value, int length) {
    writer.write(writer.devices().getLast(), at, value, length);
  }

  List<ServedDisk> served() {
    List<ServedDisk> disks = new ArrayList<>();
    for (String name : names) {
      String device = "sd" + (char) ('a' + disks.size());
      disks.add(new ServedDisk(device, name, sockets.resolve(DiskHost.NBD_SOCKET)));
    }
    return disks;
  }

  boolean isOpen() {
    return writer != null;
  }

  void open() throws VmException {
    List<Path> files = new ArrayList<>();
    for (String name : names) {
      DiskHost.Claim claim = new DiskHost.Claim(address(), "nbd", ClientProcess.UNKNOWN);
      Internals.of(varve).diskHost().open(DiskAddress.parse(name), claim).close();
      files.add(varve.disks().show(DiskAddress.parse(name)).file());
    }
    try {
      writer = new FakeVm(address(), files.toArray(Path[]::new));
    } catch (IOException e) {
      throw new VmException(e.toString(), "", e);
    }
    FakeVmLink.VMS.remove(address());
  }

  /// Closes the disks and releases their attachments.
  void release() throws IOException {
    if (writer != null) {
      writer.close();
      writer = null;
      var attachments = Internals.of(varve).diskHost().attachments();
      attachments.local(null).forEach(attachments::release);
    }
  }

  @Override
  public ServingWriter writer() {
    return this;
  }

  @Override
  public ExportControl exports() {
    throw new UnsupportedOperationException();
  }

  @Override
  public Status status() throws VmException {
    List<Export> open = new ArrayList<>();
    for (VmDisk disk : writer == null ? List.<VmDisk>of() : new FakeServer(writer).disks()) {
      open.add(new Export(names.get(open.size()), disk, 1, 1, 0));
    }
    return new Status(open, false, false);
  }

  @Override
  public Duration switchLayers(List<NewLayer> layers) throws VmException {
    return new FakeServer(writer).switchLayers(layers);
  }

  @Override
  public boolean reload(String device) {
    return false;
  }

  @Override
  public void settle() {}

  @Override
  public void reserve(List<String> disks) {}

  /// Only records the request.
  @Override
  public void revert(
      String vm,
      List<String> disks,
      String snapshot,
      @Nullable String keepAs,
      @Nullable Instant keepUntil) {
    guest.tell("reset by the server");
  }
}
