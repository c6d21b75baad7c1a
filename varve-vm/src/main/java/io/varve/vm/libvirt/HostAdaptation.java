// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Document;
import org.w3c.dom.Element;

/// Adapts a definition from another host to this one, or refuses it.
///
/// libvirt decides what this host supports. It builds QEMU's command line for parts of the
/// definition, which starts and stores nothing.
final class HostAdaptation {
  private static final String DISKS_ONLY = "restore with --disks-only, and create the VM yourself.";

  /// The devices that depend only on how QEMU was built, and on swtpm.
  private static final Set<String> EMULATED =
      Set.of(
          "emulator",
          "controller",
          "graphics",
          "video",
          "sound",
          "audio",
          "redirdev",
          "input",
          "hub",
          "watchdog",
          "memballoon",
          "panic",
          "tpm");

  private final LibvirtConnection connection;
  private final DomainBuilder builder;
  private final Element domain;
  private final Element type;

  private HostAdaptation(LibvirtConnection connection, DomainBuilder builder, Element type) {
    this.connection = connection;
    this.builder = builder;
    this.domain = builder.definition().root();
    this.type = type;
  }

  /// Empty if the daemon does not run QEMU, or the definition leaves the machine to libvirt.
  static Optional<HostAdaptation> of(LibvirtConnection connection, DomainBuilder builder)
      throws LibvirtException {
    return connection.hypervisor().equals("QEMU")
        ? Xml.descendants(builder.definition().root(), "os", "type").stream()
            .findFirst()
            .map(type -> new HostAdaptation(connection, builder, type))
        : Optional.empty();
  }

  /// Call it before the firmware is chosen.
  void adapt() throws VmException, LibvirtException {
    Element architecture = architecture();
    if (!keepsOwnEmulator(architecture)) {
      requireAccelerator(architecture);
      machine(architecture);
    }
    processor();
    chipsetWatchdog();
    usbDiskModels();
    if (builder.isTrusted() && !hasUsableFirmware()) {
      builder.discardFirmware();
    }
  }

  /// Call it on the complete definition.
  void verify() throws VmException, LibvirtException {
    LibvirtException firmware = DefinedFiles.hasVariables(domain) ? failure(firmwareProbe()) : null;
    if (firmware != null) {
      throw refusal(
          "this host has no suitable UEFI firmware: " + firmware.getMessage(),
          "Install it (ovmf or edk2-ovmf), or ");
    }
    Element probe = probe("os", "features", "vcpu", "iothreads", "iothreadids", "clock", "pm");
    Element devices = Xml.child(probe, "devices").orElseThrow();
    Xml.remove(devices, "emulator");
    Xml.children(domain, "devices").stream()
        .flatMap(all -> Xml.children(all).stream())
        .filter(device -> EMULATED.contains(device.getLocalName()))
        .forEach(device -> Xml.addCopy(devices, device));
    LibvirtException failure = failure(probe);
    if (failure == null) {
      return;
    }
    if (failure.code() == LibvirtException.CONFIG_UNSUPPORTED
        || failure.code() == LibvirtException.XML_ERROR) {
      throw refusal(
          "this host cannot run the VM: " + failure.getMessage(),
          "Install the package that provides it, such as swtpm or a module of QEMU, or ");
    }
    builder.change(
        VmCloneChange.Kind.UNCHECKED,
        "devices",
        "libvirt may not start the VM: " + message(failure));
  }

  /// The element of libvirt's capabilities; empty if this host has no emulator for it.
  private Element architecture() throws LibvirtException {
    Element capabilities = Xml.parse(connection.capabilities()).getDocumentElement();
    String wanted =
        type.hasAttribute("arch")
            ? type.getAttribute("arch")
            : text(Xml.descendants(capabilities, "host", "cpu", "arch"));
    return Xml.descendants(capabilities, "guest", "arch").stream()
        .filter(each -> each.getAttribute("name").equals(wanted))
        .findFirst()
        .orElseGet(() -> Xml.add(capabilities, "arch"));
  }

  /// Removes an emulator that this host lacks. Only a trusted definition names one.
  ///
  /// @return true if it names one that the capabilities do not describe
  private boolean keepsOwnEmulator(Element architecture) throws VmException {
    String own = text(builder.devices("emulator"));
    String packaged = text(Xml.children(architecture, "emulator"));
    if (!own.isEmpty() && !own.equals(packaged) && Files.isExecutable(Path.of(own))) {
      return !AllowList.isPackagedEmulator(own) || packaged.isEmpty();
    }
    if (packaged.isEmpty()) {
      throw refusal(
          "this host has no emulator for the architecture '%s'"
              .formatted(type.getAttribute("arch")),
          "Install QEMU for it, or ");
    }
    if (!own.isEmpty() && !own.equals(packaged)) {
      if (!AllowList.isPackagedEmulator(own)) {
        builder.withhold("devices/emulator", "its file is missing");
      }
      builder.removeDevices("emulator");
      changed("emulator " + own, packaged);
    }
    return false;
  }

  /// Emulation is no equivalent of KVM: it is many times slower.
  private void requireAccelerator(Element architecture) throws VmException {
    String wanted = domain.getAttribute("type");
    if (Xml.children(architecture, "domain").stream()
        .noneMatch(each -> each.getAttribute("type").equals(wanted))) {
      throw refusal(
          "this host cannot run domains of type '%s'".formatted(wanted),
          "Enable virtualization in the host's firmware and load the kvm module, or ");
    }
  }

  private void machine(Element architecture) throws VmException {
    List<Element> listed = new ArrayList<>(Xml.children(architecture, "machine"));
    Xml.children(architecture, "domain").stream()
        .filter(each -> each.getAttribute("type").equals(domain.getAttribute("type")))
        .forEach(each -> listed.addAll(Xml.children(each, "machine")));
    MachineTypes machines = new MachineTypes(listed);
    String wanted = type.getAttribute("machine");
    if (!wanted.isEmpty() && !machines.has(wanted)) {
      String equivalent =
          machines
              .equivalent(wanted)
              .orElseThrow(() ->
                  refusal(
                      "this host's QEMU has no machine type '%s', and none of its family"
                          .formatted(wanted),
                      "Install a QEMU that has it, or "));
      builder.useMachine(equivalent);
      changed("machine type " + wanted, equivalent);
    }
  }

  /// The host's own processor is the equivalent of any other. The topology stays.
  private void processor() throws VmException {
    Element cpu = Xml.child(domain, "cpu").orElse(null);
    LibvirtException failure = cpu == null ? null : failure(processorProbe());
    if (cpu == null || failure == null) {
      return;
    }
    String model = text(Xml.children(cpu, "model"));
    String item = "CPU model " + (model.isEmpty() ? cpu.getAttribute("mode") : model);
    List.of("model", "vendor", "feature", "cache", "maxphysaddr")
        .forEach(name -> Xml.remove(cpu, name));
    List.of("match", "check", "migratable").forEach(cpu::removeAttribute);
    for (String mode : List.of("host-model", "host-passthrough", "maximum")) {
      cpu.setAttribute("mode", mode);
      if (failure(processorProbe()) == null) {
        builder.change(VmCloneChange.Kind.CHANGED, item, mode + " instead; " + message(failure));
        return;
      }
    }
    throw refusal(
        "this host cannot provide the %s: %s".formatted(item, failure.getMessage()),
        "Use another host, or ");
  }

  /// Newer versions of libvirt add the chipset's watchdog to every q35 domain. Older ones refuse
  /// that element, although the guest has the device with them too.
  private void chipsetWatchdog() {
    for (Element watchdog : builder.devices("watchdog")) {
      if (watchdog.getAttribute("model").equals("itco")) {
        Element probe = probe();
        Xml.addCopy(Xml.child(probe, "devices").orElseThrow(), watchdog);
        if (failure(probe) != null) {
          watchdog.getParentNode().removeChild(watchdog);
          changed("watchdog itco", "the machine type's default");
        }
      }
    }
  }

  /// Newer versions of libvirt record the model of every USB disk. Older ones refuse it, and have
  /// only one.
  private void usbDiskModels() throws LibvirtException {
    for (Element disk : builder.devices("disk")) {
      String model = disk.getAttribute("model");
      if (model.startsWith("usb-") && connection.libraryVersion() < LibvirtVersion.USB_MODELS) {
        disk.removeAttribute("model");
        if (!model.equals("usb-storage")) {
          changed(AllowList.label(disk) + ": model " + model, "usb-storage");
        }
      }
    }
  }

  private Element processorProbe() {
    Element probe = probe("cpu");
    for (Element cpu : Xml.children(probe, "cpu")) {
      Xml.remove(cpu, "numa");
      Xml.remove(cpu, "topology");
      // libvirt leaves a full check to the start, where QEMU reports what it has enabled.
      if (cpu.getAttribute("check").equals("full")) {
        cpu.setAttribute("check", "partial");
      }
    }
    return probe;
  }

  /// Another distribution has other paths, and an older libvirt refuses what a newer one writes.
  private boolean hasUsableFirmware() throws LibvirtException {
    // An older libvirt ignores this element without an error.
    if (DefinedFiles.varstore(domain).isPresent()
        && connection.libraryVersion() < LibvirtVersion.VARSTORE) {
      return false;
    }
    String loader = text(Xml.descendants(domain, "os", "loader"));
    return (!loader.startsWith("/") || Files.exists(Path.of(loader)))
        && (!DefinedFiles.hasVariables(domain) || failure(firmwareProbe()) == null);
  }

  private Element firmwareProbe() {
    Element probe = probe("os");
    Element features = Xml.add(probe, "features");
    Stream.of("acpi", "smm")
        .flatMap(name -> Xml.descendants(domain, "features", name).stream())
        .forEach(feature -> Xml.addCopy(features, feature));
    return probe;
  }

  /// A domain with the same machine and emulator, and with these elements of the definition.
  private Element probe(String... elements) {
    Document document = Xml.empty();
    Element probe = document.createElementNS(null, "domain");
    document.appendChild(probe);
    probe.setAttribute("type", domain.getAttribute("type"));
    Xml.add(probe, "name").setTextContent("varve");
    Xml.add(probe, "memory").setTextContent("1048576");
    Element os = Xml.add(probe, "os");
    Xml.addCopy(os, type);
    for (String name : elements) {
      if (name.equals("os")) {
        copyFirmware(os);
      } else {
        Xml.children(domain, name).forEach(each -> Xml.addCopy(probe, each));
      }
    }
    Element devices = Xml.add(probe, "devices");
    builder.devices("emulator").forEach(each -> Xml.addCopy(devices, each));
    return probe;
  }

  private void copyFirmware(Element os) {
    for (Element own : Xml.children(domain, "os")) {
      if (own.hasAttribute("firmware")) {
        os.setAttribute("firmware", own.getAttribute("firmware"));
      }
      Firmware.ELEMENTS.stream()
          .flatMap(name -> Xml.children(own, name).stream())
          .forEach(each -> Xml.addCopy(os, each));
    }
  }

  private @Nullable LibvirtException failure(Element probe) {
    try {
      connection.commandLine(Xml.text(probe));
      return null;
    } catch (LibvirtException e) {
      return e;
    }
  }

  private static String text(List<Element> elements) {
    return elements.isEmpty() ? "" : elements.getFirst().getTextContent().strip();
  }

  private static String message(LibvirtException e) {
    return AllowList.printable(String.valueOf(e.getMessage()));
  }

  private void changed(String item, String instead) {
    builder.change(VmCloneChange.Kind.CHANGED, item, instead + " instead");
  }

  private static VmException refusal(String reason, String cure) {
    return new VmException(reason.replaceAll("[\\p{Cc}\\p{Cf}]+", " "), cure + DISKS_ONLY);
  }
}
