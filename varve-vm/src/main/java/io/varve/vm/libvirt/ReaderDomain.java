// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.Consistency;
import io.varve.engine.vm.VmBackup;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import java.io.Closeable;
import java.io.IOException;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// Reads the disks of a stopped domain that only QEMU can open, such as network and encrypted
/// disks. A transient domain has them read-only, and never runs. libvirt destroys it if this
/// process dies.
///
/// Network disks have no image locks, so the original can start meanwhile. The reading fails then.
final class ReaderDomain implements VmBackup.Reading {
  private static final Set<String> SOURCE = Set.of("source", "backingStore", "auth", "encryption");

  private final Domain original;
  private final Domain reader;
  private final DomainStorage.Caller caller;
  private final List<String> devices;
  private final Consistency consistency;
  private final long logLength;
  private final BackupJob job;

  ReaderDomain(
      Domain original,
      DomainStorage.Caller caller,
      VmBackup.Request request,
      VmBackup.Workspace workspace,
      Consistency consistency)
      throws IOException {
    this.original = original;
    this.caller = caller;
    this.devices = request.devices();
    this.consistency = consistency;
    logLength = DomainLog.length(original.uri(), original.name());
    requireStillOff();
    String name = "varve-read-" + request.owner().toString().substring(0, 8);
    reader =
        new Domain(
            name,
            original.uri(),
            original.connection(),
            caller.answer(() -> original.connection().startTransient(definition(name))));
    try {
      job =
          BackupJob.begin(
              reader,
              caller,
              null,
              new VmBackup.Request(
                  request.owner(),
                  devices.stream().map(this::target).toList(),
                  null,
                  false,
                  null,
                  request.keepFree()),
              workspace);
    } catch (IOException | RuntimeException e) {
      try (Closeable _ = this::destroy) {
        throw e;
      }
    }
  }

  /// All disks move to the virtio bus, where `hda` and `sda` would collide.
  private String target(String device) {
    int index = devices.indexOf(device);
    return "vd" + (char) ('a' + index / 26) + (char) ('a' + index % 26);
  }

  private String definition(String name) throws LibvirtException {
    Definition source = original.ofGuest();
    Definition definition = DepthTrial.minimal(original, name);
    Element parent = Xml.child(definition.root(), "devices").orElseThrow();
    Xml.remove(parent, "disk");
    for (DefinedDisk each : source.disks()) {
      if (devices.contains(each.device())) {
        Element disk = Xml.add(parent, "disk");
        disk.setAttribute("type", each.element().getAttribute("type"));
        Xml.add(disk, "driver").setAttribute("type", DomainStorage.format(each));
        Xml.add(disk, "target").setAttribute("dev", target(each.device()));
        Xml.add(disk, "readonly");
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
        || DomainLog.length(original.uri(), original.name()) != logLength) {
      throw new VmException(
          "'%s' was started while its disks were read".formatted(original.name()), "Try again.");
    }
  }

  @Override
  public VmBackup.Image image(String device) {
    return job.image(target(device));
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

  private void destroy() throws VmException {
    caller.answer(() -> {
      try (LibvirtDomain calls = reader.calls()) {
        calls.destroy();
      }
      return true;
    });
  }

  @Override
  public void close() throws IOException {
    try (Closeable _ = this::destroy) {
      job.close();
    }
  }
}
