// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.VmCopy;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.w3c.dom.Element;

/// Turns the definition of a domain into that of a clone, which shares nothing writable or
/// exclusive with it. Identifiers are removed, and libvirt generates new ones. [CloneDisks] and
/// [DeviceCopy] handle the devices.
final class DomainCopy {
  private static final String QEMU = "http://libvirt.org/schemas/domain/qemu/1.0";

  /// Children of `domain` that two domains can have in common.
  private static final Set<String> SHAREABLE =
      Set.of(
          """
          description maxMemory memory currentMemory blkiotune memtune memoryBacking vcpu
          vcpus iothreads iothreadids defaultiothread cputune numatune resource idmap features cpu
          clock on_poweroff on_reboot on_crash on_lockfailure pm perf keywrap launchSecurity
          throttlegroups\
          """
              .split("\\s"));

  private final Element domain;
  private final VmCopy copy;
  private final CloneEdits edits;

  private DomainCopy(Element domain, VmCopy copy) {
    this.domain = domain;
    this.copy = copy;
    this.edits = new CloneEdits(domain, copy.name());
  }

  /// Changes `stored` in place.
  ///
  /// @param live the definition that the device names of `copy` refer to
  /// @throws VmException if the domain cannot be cloned safely
  static List<VmCloneChange> apply(Definition stored, Definition live, VmCopy copy)
      throws VmException {
    DomainCopy clone = new DomainCopy(stored.root(), copy);
    List<WithheldItem> protections = new WithheldRecord(stored.root()).missingProtections();
    new CloneDisks(stored, live, copy, clone.edits).apply();
    for (Element element : Xml.children(stored.root())) {
      clone.edit(element);
    }
    // Like its original, a clone must not start without these.
    new WithheldRecord(stored.root()).write(protections, false);
    return clone.edits.changes();
  }

  private void edit(Element element) throws VmException {
    if (element.getNamespaceURI() != null) {
      extension(element);
      return;
    }
    switch (element.getLocalName()) {
      case "name" -> element.setTextContent(copy.name());
      case "uuid", "hwuuid", "title" -> domain.removeChild(element);
      case "genid" -> element.setTextContent("");
      case "metadata" -> metadata(element);
      case "sysinfo" -> sysinfo(element);
      case "os" -> firmware(element);
      case "seclabel" -> securityLabel(element);
      case "devices" -> Xml.children(element).forEach(new DeviceCopy(edits)::edit);
      default -> {
        if (!SHAREABLE.contains(element.getLocalName())) {
          edits.unchecked(element.getTagName());
        }
      }
    }
  }

  private void extension(Element element) {
    if (QEMU.equals(element.getNamespaceURI()) && element.getLocalName().equals("commandline")) {
      edits.drop(element, "qemu:commandline", "it may name files or ports");
    } else {
      edits.unchecked(element.getTagName());
    }
  }

  /// Varve's own metadata describes the original.
  private static void metadata(Element metadata) {
    Xml.children(metadata).stream()
        .filter(each -> String.valueOf(each.getNamespaceURI()).startsWith("urn:varve"))
        .forEach(metadata::removeChild);
  }

  /// Without an entry, the guest sees the UUID of its domain.
  private void sysinfo(Element sysinfo) {
    for (Element entry : Xml.descendants(sysinfo, "system", "entry")) {
      if (copy.seed() != null
          && entry.getAttribute("name").equals("serial")
          && entry.getTextContent().contains("ds=nocloud")) {
        edits.drop(entry, "SMBIOS serial number", "it would override the seed");
      }
    }
    Xml.descendants(sysinfo, "system", "entry").stream()
        .filter(entry -> entry.getAttribute("name").equals("uuid"))
        .forEach(entry -> entry.getParentNode().removeChild(entry));
  }

  private void firmware(Element os) throws VmException {
    for (Element loader : Xml.children(os, "loader")) {
      if (loader.getAttribute("type").equals("pflash")
          && !loader.getAttribute("readonly").equals("yes")
          && !loader.getTextContent().isBlank()) {
        throw new VmException(
            "a clone would share the writable firmware image " + loader.getTextContent().strip(),
            "Give the VM a read-only loader and a separate nvram file with virsh edit.");
      }
    }
    if (DefinedFiles.hasVariables(domain)) {
      variables(os);
    }
  }

  /// Without a path, libvirt creates a file from the firmware's template.
  private void variables(Element os) {
    String name = DefinedFiles.variablesName(domain);
    Optional<VmFile> own =
        copy.files().stream().filter(file -> file.name().equals(name)).findFirst();
    Element varstore = DefinedFiles.varstore(domain).orElse(null);
    if (varstore != null) {
      varstore.removeAttribute("path");
      own.ifPresent(file -> varstore.setAttribute("path", file.file().toString()));
    } else if (own.isPresent() && Xml.child(os, "nvram").isEmpty()) {
      Xml.add(os, "nvram");
    }
    for (Element nvram : Xml.children(os, "nvram")) {
      nvram.removeAttribute("type");
      nvram.setTextContent(own.map(file -> file.file().toString()).orElse(""));
    }
    if (own.isEmpty()) {
      edits.changed("UEFI variables", "reset to the firmware's defaults");
    }
  }

  /// A static SELinux or AppArmor label would give each VM access to the other's files. A DAC label
  /// only names the user that QEMU runs as.
  private void securityLabel(Element label) {
    String model = label.getAttribute("model");
    if (label.getAttribute("type").equals("static") && !model.equals("dac")) {
      label.setAttribute("type", "dynamic");
      label.setAttribute("relabel", "yes");
      label.setTextContent("");
      edits.changed(("seclabel " + model).strip(), "dynamic instead of static");
    }
  }
}
