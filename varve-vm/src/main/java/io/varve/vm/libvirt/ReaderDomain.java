// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.Consistency;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmStartedException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.image.storage.FileState;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// Reads the disks of a stopped domain that only QEMU can open, such as network and encrypted
/// disks. A transient domain has them read-only, and never runs. libvirt destroys it if this
/// process dies.
///
/// Network disks have no image locks, so without the hook the original can start meanwhile. The
/// reading fails then.
final class ReaderDomain implements VmBackup.Reading {
  private static final Set<String> SOURCE = Set.of("source", "backingStore", "auth", "encryption");

  private final Domain original;
  private final Domain reader;
  private final DomainStorage.Caller caller;
  private final List<String> devices;
  private final Consistency consistency;
  private final Optional<FileState> log;
  private final BackupJob job;
  private boolean destroyed;

  ReaderDomain(
      Domain original,
      DomainStorage.Caller caller,
      VmBackup.Request request,
      VmBackup.Workspace workspace,
      Consistency consistency,
      StartSignal signal)
      throws IOException {
    this.original = original;
    this.caller = caller;
    this.devices = request.devices();
    this.consistency = consistency;
    log = DomainLog.state(original.uri(), original.name());
    requireStillOff();
    String name = name(request.owner());
    String xml = caller.answer(() -> definition(original, name, devices, false));
    reader =
        signal.guard(
            () -> caller.answer(() -> start(original, name, xml)),
            started -> () -> destroy(started));
    try {
      job =
          BackupJob.begin(
              reader,
              caller,
              null,
              new VmBackup.Request(
                  request.owner(),
                  devices.stream().map(device -> target(devices, device)).toList(),
                  null,
                  false,
                  null,
                  request.pool(),
                  false),
              ScratchPlace.unused(request.pool()),
              workspace);
    } catch (IOException | RuntimeException e) {
      try (LibvirtDomain _ = reader.calls();
          Closeable _ = () -> destroy(reader)) {
        throw e;
      }
    }
  }

  /// Opens the disks for writing, in a domain of the same kind.
  static void removeBitmaps(Domain original, UUID owner, List<String> devices)
      throws LibvirtException {
    String name = name(owner);
    Domain opener = start(original, name, definition(original, name, devices, true));
    try (LibvirtDomain calls = opener.calls()) {
      try {
        new LegacyBitmaps(opener, owner).remove();
      } finally {
        calls.destroy();
      }
    }
  }

  private static String name(UUID owner) {
    return "varve-read-" + owner.toString().substring(0, 8);
  }

  private static Domain start(Domain original, String name, String xml) throws LibvirtException {
    return new Domain(
        name, original.uri(), original.connection(), original.connection().startTransient(xml));
  }

  /// All disks move to the virtio bus, where `hda` and `sda` would collide.
  private static String target(List<String> devices, String device) {
    int index = devices.indexOf(device);
    return "vd" + (char) ('a' + index / 26) + (char) ('a' + index % 26);
  }

  private static String definition(
      Domain original, String name, List<String> devices, boolean writable)
      throws LibvirtException {
    Definition source = original.ofGuest();
    Definition definition = DepthTrial.minimal(original, name);
    Element parent = Xml.child(definition.root(), "devices").orElseThrow();
    Xml.remove(parent, "disk");
    for (DefinedDisk each : source.disks()) {
      if (devices.contains(each.device())) {
        Element disk = Xml.add(parent, "disk");
        disk.setAttribute("type", each.element().getAttribute("type"));
        Element driver = Xml.add(disk, "driver");
        driver.setAttribute("type", DomainStorage.format(each));
        if (each.file().filter(Files::isRegularFile).isEmpty()) {
          // A cache would hide the writes of another host.
          driver.setAttribute("cache", "none");
        }
        Xml.add(disk, "target").setAttribute("dev", target(devices, each.device()));
        if (!writable) {
          Xml.add(disk, "readonly");
        }
        Xml.children(each.element()).stream()
            .filter(child -> SOURCE.contains(child.getTagName()))
            .forEach(child -> Xml.addCopy(disk, child));
      }
    }
    // It must run as the same user, and leave the owners of files as the original would.
    Xml.children(source.root(), "seclabel").stream()
        .filter(label -> !label.getAttribute("type").equals("dynamic"))
        .forEach(label -> Xml.addCopy(definition.root(), label));
    return definition.xml();
  }

  private void requireStillOff() throws IOException {
    if (caller.answer(original::state) != VmState.OFF
        || !DomainLog.state(original.uri(), original.name()).equals(log)) {
      throw new VmStartedException(original.name(), null);
    }
  }

  @Override
  public VmBackup.Image image(String device) {
    return job.image(target(devices, device));
  }

  @Override
  public Consistency consistency() {
    return consistency;
  }

  @Override
  public void verify() throws IOException {
    job.verify();
    requireStillOff();
  }

  @Override
  public @Nullable String token() {
    return null;
  }

  @Override
  public List<String> notes() {
    return List.of();
  }

  /// Thread-safe and idempotent.
  private synchronized void destroy(Domain started) throws VmException {
    if (!destroyed) {
      destroyed = true;
      caller.answer(() -> {
        started.calls().destroy();
        return true;
      });
    }
  }

  /// The job ends with its domain.
  @Override
  public void close() throws IOException {
    try (LibvirtDomain _ = reader.calls();
        Closeable _ = job::disconnect) {
      destroy(reader);
    }
  }
}
