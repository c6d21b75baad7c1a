// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.w3c.dom.Element;

/// Assigns PCI addresses by the order in which Linux finds and names disks: the slots of a bus,
/// then the buses behind its bridges, depth first. libvirt would fill the first gap instead.
///
/// @param devices of a domain, changed in place
record PciOrder(Element devices) {
  private static final int SLOTS = 32;
  private static final int FUNCTIONS = 8;

  /// Sorts after any slot of the same bus.
  private static final int BRIDGE = SLOTS * FUNCTIONS;

  private static final int MAX_DEPTH = 16;

  /// A text that is equal for two devices with the same PCI or drive address; empty without one.
  static String addressOf(Element device) {
    return Xml.child(device, "address")
        .map(address ->
            switch (address.getAttribute("type")) {
              case "pci" -> "pci" + numbers(address, "bus", "slot", "function");
              case "drive" ->
                  Xml.child(device, "target").map(each -> each.getAttribute("bus")).orElse("")
                      + numbers(address, "controller", "bus", "target", "unit");
              default -> "";
            })
        .orElse("");
  }

  private static List<Integer> numbers(Element element, String... attributes) {
    return Stream.of(attributes).map(name -> number(element, name)).toList();
  }

  private static int number(Element element, String attribute) {
    String text = element.getAttribute(attribute);
    return text.matches("0x\\p{XDigit}{1,4}|[1-9]\\d{0,3}") ? Integer.decode(text) : 0;
  }

  /// `pci-root` or `pcie-root`; empty for a machine without PCI.
  String rootModel() {
    return controller(0).map(root -> root.getAttribute("model")).orElse("");
  }

  /// Gives a virtio disk an address after those of all other disks.
  void append(Element disk) throws VmException {
    Element last =
        Xml.children(devices, "disk").stream()
            .filter(each -> address(each).isPresent())
            .max(Comparator.comparing(this::position, Arrays::compare))
            .orElse(null);
    if (last == null) {
      return;
    }
    if (rootModel().equals("pcie-root")) {
      setAddress(disk, number(freePortAfter(position(last)), "index"), 0);
      return;
    }
    Element address = address(last).orElseThrow();
    int bus = number(address, "bus");
    OptionalInt slot = freeSlot(bus, number(address, "slot") + 1);
    if (slot.isPresent()) {
      setAddress(disk, bus, slot.getAsInt());
    } else {
      Element bridge = addController("pci-bridge", position(last));
      setAddress(disk, number(bridge, "index"), 1);
    }
  }

  private Element freePortAfter(int[] last) throws VmException {
    Optional<Element> free =
        controllers()
            .filter(port -> port.getAttribute("model").equals("pcie-root-port"))
            .filter(port -> address(port).isPresent() && isFree(number(port, "index"), 0))
            .filter(port -> Arrays.compare(positionBehind(port), last) > 0)
            .min(Comparator.comparing(this::position, Arrays::compare));
    return free.isPresent() ? free.get() : addController("pcie-root-port", last);
  }

  /// Adds a bus to the root bus, which Linux scans after the device at `last`.
  private Element addController(String model, int[] last) throws VmException {
    // Slots 0 and 1 belong to the chipset.
    int first = last[0] < BRIDGE ? 2 : (last[0] - BRIDGE) / FUNCTIONS + 1;
    int slot =
        freeSlot(0, first)
            .orElseThrow(() ->
                new VmException(
                    "there is no free PCI slot after those of the VM's disks",
                    "Move its last disk to a lower address with virsh edit."));
    int index =
        Stream.concat(
                controllers().map(each -> number(each, "index")),
                addresses().map(each -> number(each, "bus")))
            .reduce(0, Math::max);
    Element controller = Xml.add(devices, "controller");
    controller.setAttribute("type", "pci");
    controller.setAttribute("index", Integer.toString(index + 1));
    controller.setAttribute("model", model);
    setAddress(controller, 0, slot);
    return controller;
  }

  private OptionalInt freeSlot(int bus, int first) {
    return IntStream.range(first, SLOTS).filter(slot -> isFree(bus, slot)).findFirst();
  }

  private boolean isFree(int bus, int slot) {
    return addresses()
        .noneMatch(each -> number(each, "bus") == bus && number(each, "slot") == slot);
  }

  /// The bridges that lead to a device, and then its own slot and function.
  private int[] position(Element device) {
    List<Integer> path = new ArrayList<>();
    Optional<Element> address = address(device);
    while (address.isPresent() && path.size() < MAX_DEPTH) {
      int place = number(address.get(), "slot") * FUNCTIONS + number(address.get(), "function");
      path.addFirst(path.isEmpty() ? place : BRIDGE + place);
      int bus = number(address.get(), "bus");
      address = bus == 0 ? Optional.empty() : controller(bus).flatMap(PciOrder::address);
    }
    return path.stream().mapToInt(Integer::intValue).toArray();
  }

  private int[] positionBehind(Element bridge) {
    int[] position = position(bridge);
    position[position.length - 1] += BRIDGE;
    return position;
  }

  private Stream<Element> controllers() {
    return Xml.children(devices, "controller").stream()
        .filter(each -> each.getAttribute("type").equals("pci"));
  }

  private Optional<Element> controller(int bus) {
    return controllers().filter(each -> number(each, "index") == bus).findFirst();
  }

  private Stream<Element> addresses() {
    return Xml.children(devices).stream().flatMap(device -> address(device).stream());
  }

  private static Optional<Element> address(Element device) {
    return Xml.child(device, "address").filter(each -> each.getAttribute("type").equals("pci"));
  }

  private static void setAddress(Element device, int bus, int slot) {
    Element address = Xml.add(device, "address");
    address.setAttribute("type", "pci");
    address.setAttribute("domain", "0x0000");
    address.setAttribute("bus", "0x%02x".formatted(bus));
    address.setAttribute("slot", "0x%02x".formatted(slot));
    address.setAttribute("function", "0x0");
  }
}
