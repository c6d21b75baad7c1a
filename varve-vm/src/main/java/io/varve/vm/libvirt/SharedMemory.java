// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import java.util.List;
import java.util.Optional;
import org.w3c.dom.Element;

/// The shared memory that a vhost-user disk needs. What [#enable] has changed is recorded in the
/// domain's `metadata`, so that it can be undone:
///
/// ```xml
/// <shared:memory xmlns:shared="urn:varve:shared-memory" access="" source=""/>
/// ```
///
/// Each attribute is the earlier value of that child of `memoryBacking`, or empty if it had none.
///
/// @param domain the root of a definition, which this changes in place
record SharedMemory(Element domain) {
  private static final String NAMESPACE = "urn:varve:shared-memory";

  boolean isEnabled() {
    List<Element> cells = Xml.descendants(domain, "cpu", "numa", "cell");
    String access = value("access", "mode");
    return cells.isEmpty()
        ? access.equals("shared")
        : cells.stream()
            .map(cell -> cell.hasAttribute("memAccess") ? cell.getAttribute("memAccess") : access)
            .allMatch("shared"::equals);
  }

  /// @throws VmException if a NUMA cell is explicitly private
  void enable() throws VmException {
    if (isEnabled()) {
      return;
    }
    if (Xml.descendants(domain, "cpu", "numa", "cell").stream()
        .anyMatch(cell -> cell.getAttribute("memAccess").equals("private"))) {
      throw new VmException(
          "a NUMA cell of the VM has memAccess='private', and a vhost-user disk needs shared"
              + " memory",
          "Remove that attribute with virsh edit, or omit --vhost.");
    }
    record().ifPresent(SavedDiskSettings::removeWithEmptyParents);
    Element record = domain.getOwnerDocument().createElementNS(NAMESPACE, "shared:memory");
    Xml.child(domain, "metadata").orElseGet(() -> Xml.add(domain, "metadata")).appendChild(record);
    String source = value("source", "type");
    record.setAttribute("access", value("access", "mode"));
    record.setAttribute("source", source);
    set("access", "mode", "shared");
    // Huge pages are files already. Otherwise libvirt would back the memory with a file on disk.
    if (!source.equals("file") && Xml.descendants(domain, "memoryBacking", "hugepages").isEmpty()) {
      set("source", "type", "memfd");
    }
  }

  /// Undoes [#enable], unless a device still needs shared memory.
  void restoreIfUnused() {
    Element record = record().orElse(null);
    if (record != null && !isNeeded()) {
      set("access", "mode", record.getAttribute("access"));
      set("source", "type", record.getAttribute("source"));
      SavedDiskSettings.removeWithEmptyParents(record);
    }
  }

  private boolean isNeeded() {
    return Xml.child(domain, "devices").stream()
        .flatMap(devices -> Xml.children(devices).stream())
        .anyMatch(device ->
            device.getAttribute("type").equals("vhostuser")
                || Xml.children(device, "driver").stream()
                    .anyMatch(driver ->
                        driver.getAttribute("type").equals("virtiofs")
                            || driver.getAttribute("name").equals("vhostuser")));
  }

  private Optional<Element> record() {
    return Xml.descendants(domain, "metadata", "memory").stream()
        .filter(each -> NAMESPACE.equals(each.getNamespaceURI()))
        .findFirst();
  }

  private String value(String child, String attribute) {
    return Xml.descendants(domain, "memoryBacking", child).stream()
        .map(each -> each.getAttribute(attribute))
        .findFirst()
        .orElse("");
  }

  /// An empty value removes the child.
  private void set(String child, String attribute, String value) {
    Element backing =
        Xml.child(domain, "memoryBacking").orElseGet(() -> Xml.add(domain, "memoryBacking"));
    Xml.remove(backing, child);
    if (!value.isEmpty()) {
      Xml.add(backing, child).setAttribute(attribute, value);
    } else if (Xml.children(backing).isEmpty()) {
      domain.removeChild(backing);
    }
  }
}
