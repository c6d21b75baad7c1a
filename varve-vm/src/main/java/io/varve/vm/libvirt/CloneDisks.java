// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmCopy;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.w3c.dom.Element;

/// Gives the definition of a clone its own disks and its seed, and drops the other writable ones.
final class CloneDisks {
  private static final String SEED = "the original's cloud-init seed";

  private final Definition stored;
  private final Definition live;
  private final VmCopy copy;
  private final CloneEdits edits;
  private final Element devices;
  private final PciOrder pci;

  /// The disks of `stored` that have not been given a cloned file.
  private final List<DefinedDisk> others;

  private final Map<String, Path> unplaced;

  CloneDisks(Definition stored, Definition live, VmCopy copy, CloneEdits edits) throws VmException {
    this.stored = stored;
    this.live = live;
    this.copy = copy;
    this.edits = edits;
    devices =
        Xml.child(stored.root(), "devices").orElseGet(() -> Xml.add(stored.root(), "devices"));
    pci = new PciOrder(devices);
    others = new ArrayList<>(stored.disks());
    unplaced = new TreeMap<>(copy.disks());
  }

  /// Returns a definition without devices for the command line of plain QEMU.
  static Definition parse(String saved) throws VmException {
    try {
      return Definition.parse(saved.stripLeading().startsWith("<") ? saved : "<domain/>");
    } catch (LibvirtException e) {
      throw DomainBuilder.malformed(e);
    }
  }

  void apply() throws VmException {
    keepUnchanged();
    boolean booted = others.stream().anyMatch(disk -> disk.writable() && hasBootOrder(disk));
    dropOthers();
    for (Map.Entry<String, Path> disk : unplaced.entrySet()) {
      add(disk.getKey(), disk.getValue());
    }
    // A disk that was hot-plugged has no address.
    for (DefinedDisk disk : stored.disks()) {
      if (!others.contains(disk)
          && bus(disk).equals("virtio")
          && Xml.child(disk.element(), "address").isEmpty()) {
        pci.append(disk.element());
      }
    }
    if (booted) {
      keepBootable();
    }
    VmCopy.Seed seed = copy.seed();
    if (seed != null) {
      addSeed(seed.file());
    }
  }

  private void keepUnchanged() {
    // By source first: a pending edit may have moved a disk to another device.
    for (DefinedDisk open : live.disks()) {
      place(open.device(), disk -> disk.device().equals(open.device()) && sameSource(disk, open));
      place(open.device(), disk -> sameSource(disk, open));
    }
    for (String device : List.copyOf(unplaced.keySet())) {
      place(device, disk -> disk.device().equals(device) && disk.writable());
    }
  }

  private void place(String device, Predicate<DefinedDisk> matches) {
    Optional<DefinedDisk> disk = others.stream().filter(matches).findFirst();
    Path file = disk.isPresent() ? unplaced.remove(device) : null;
    if (file != null) {
      others.remove(disk.orElseThrow());
      pointAt(disk.orElseThrow(), file);
    }
  }

  private void dropOthers() {
    for (DefinedDisk disk : others) {
      String item = "disk " + disk.device();
      if (isSeed(disk.device())) {
        drop(disk, SEED);
      } else if (unplaced.containsKey(disk.device())) {
        disk.remove();
        edits.changed(item, "as in the snapshot");
      } else if (disk.writable() && hasMedium(disk)) {
        drop(disk, "writable, and not cloned");
      }
    }
  }

  private void drop(DefinedDisk disk, String reason) {
    edits.drop(disk.element(), "disk " + disk.device(), reason);
  }

  private boolean isSeed(String device) {
    VmCopy.Seed seed = copy.seed();
    return seed != null && seed.replaces().contains(device);
  }

  /// Adds a disk that only the running VM has. Its settings pass the [AllowList].
  private void add(String device, Path file) throws VmException {
    boolean named = device.matches("(vd|sd|hd|fd)[a-z]{1,3}") && stored.disk(device).isEmpty();
    List<Element> allowed =
        Xml.descendants(AllowList.apply(live.root()).domain(), "devices").stream()
            .flatMap(each -> Xml.children(each).stream())
            .toList();
    Optional<DefinedDisk> known =
        allowed.stream()
            .filter(each -> named && each.getLocalName().equals("disk"))
            .map(DefinedDisk::new)
            .filter(each -> each.device().equals(device) && each.writable())
            .findFirst();
    if (known.isEmpty()) {
      DefinedDisk disk = newDisk(named ? device : nextVirtioName(), file);
      edits.changed("disk " + disk.device(), "default settings, because its own are unknown");
      return;
    }

    DefinedDisk disk = new DefinedDisk(insert(known.get().element()));
    disk.pointAt(file);
    String index =
        Xml.child(known.get().element(), "address")
            .map(address -> address.getAttribute("controller"))
            .orElse("");
    // libvirt would add a missing SCSI controller with a model that the guest may not support.
    Predicate<Element> controls =
        each ->
            each.getLocalName().equals("controller")
                && each.getAttribute("type").equals(bus(disk))
                && each.getAttribute("index").equals(index);
    if (Xml.children(devices).stream().noneMatch(controls)) {
      allowed.stream().filter(controls).forEach(this::insert);
    }
  }

  /// A device that has this one's boot order loses it.
  private Element insert(Element source) {
    Element device = (Element) devices.getOwnerDocument().importNode(source, true);
    Xml.children(device, "driver").forEach(driver -> driver.removeAttribute("iothread"));
    Xml.remove(device, "address");
    if (!Xml.descendants(stored.root(), "os", "boot").isEmpty()) {
      Xml.remove(device, "boot");
    }
    for (Element other : Xml.children(devices)) {
      if (bootOrder(device).isPresent() && bootOrder(device).equals(bootOrder(other))) {
        Xml.remove(other, "boot");
      }
    }
    devices.appendChild(device);
    return device;
  }

  /// The firmware tries only the devices that have a boot order.
  private void keepBootable() {
    List<DefinedDisk> fixed =
        stored.disks().stream()
            .filter(disk -> !disk.isRemovable())
            .sorted(Comparator.comparing(DefinedDisk::device))
            .toList();
    if (!fixed.isEmpty() && fixed.stream().noneMatch(CloneDisks::hasBootOrder)) {
      List<String> taken =
          Xml.children(devices).stream().flatMap(each -> bootOrder(each).stream()).toList();
      int order = 1;
      while (taken.contains(Integer.toString(order))) {
        order++;
      }
      Xml.add(fixed.getFirst().element(), "boot").setAttribute("order", Integer.toString(order));
    }
  }

  private static Optional<String> bootOrder(Element device) {
    return Xml.child(device, "boot").map(boot -> boot.getAttribute("order"));
  }

  private static boolean hasBootOrder(DefinedDisk disk) {
    return bootOrder(disk.element()).isPresent();
  }

  /// The seed comes after all other disks, so that the firmware does not try to boot it and the
  /// guest's device names stay the same.
  private void addSeed(Path file) throws VmException {
    pci.append(newDisk(nextVirtioName(), file).element());
  }

  private String nextVirtioName() throws VmException {
    int last =
        Stream.concat(stored.disks().stream().map(DefinedDisk::device), unplaced.keySet().stream())
            .filter(device -> device.matches("vd[a-z]"))
            .mapToInt(device -> device.charAt(2))
            .max()
            .orElse('a' - 1);
    if (last == 'z') {
      throw new VmException(
          "there is no device name after vdz for the clone's last disk",
          "Rename the disk vdz with virsh edit.");
    }
    return "vd" + (char) (last + 1);
  }

  private DefinedDisk newDisk(String device, Path file) {
    // The file system may not support direct I/O, or a migration may require it.
    boolean direct = stored.disks().stream().anyMatch(each -> each.writable() && !each.isCached());
    DefinedDisk disk = new DefinedDisk(Xml.add(devices, "disk"));
    disk.element().setAttribute("device", device.startsWith("fd") ? "floppy" : "disk");
    disk.driver().setAttribute("name", "qemu");
    if (direct) {
      disk.driver().setAttribute("cache", "none");
    }
    // libvirt derives the bus from the name.
    Element target = Xml.add(disk.element(), "target");
    target.setAttribute("dev", device);
    if (device.startsWith("vd")) {
      target.setAttribute("bus", "virtio");
    }
    disk.pointAt(file);
    return disk;
  }

  private void pointAt(DefinedDisk disk, Path file) {
    if (disk.served().isPresent()) {
      disk.giveBack(file);
    } else if (disk.file().isEmpty()) {
      Xml.remove(disk.element(), "source");
    }
    disk.pointAt(file);
    for (Element label : Xml.descendants(disk.element(), "source", "seclabel")) {
      if (!label.getAttribute("model").equals("dac") && Xml.child(label, "label").isPresent()) {
        edits.drop(label, "seclabel of disk " + disk.device(), "it is the original's label");
      }
    }
  }

  private static String bus(DefinedDisk disk) {
    return Xml.child(disk.element(), "target").map(each -> each.getAttribute("bus")).orElse("");
  }

  private static boolean sameSource(DefinedDisk one, DefinedDisk other) {
    return one.isOneOf(other.file().stream().toList())
        || (one.served().isPresent()
            && one.served().map(ServedDisk::name).equals(other.served().map(ServedDisk::name)));
  }

  private static boolean hasMedium(DefinedDisk disk) {
    return !disk.element().getAttribute("device").equals("floppy")
        || Xml.child(disk.element(), "source").isPresent();
  }
}
