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
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.w3c.dom.Element;

/// Gives the definition of a clone the disks of its snapshot, and its seed. A disk keeps the
/// original's current settings if the guest sees the same device as in the snapshot. Otherwise it
/// is defined as in the snapshot, through the [AllowList].
final class CloneDisks {
  private static final String SEED = "the original's cloud-init seed";

  private final Definition stored;
  private final Definition live;
  private final Definition snapshot;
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
    snapshot = parse(Objects.requireNonNullElse(copy.snapshotDefinition(), ""));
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
    List<DefinedDisk> added = new ArrayList<>();
    for (Map.Entry<String, Path> disk : unplaced.entrySet()) {
      added.add(add(disk.getKey(), disk.getValue()));
    }
    for (DefinedDisk disk : added) {
      if (bus(disk).equals("virtio") && Xml.child(disk.element(), "address").isEmpty()) {
        pci.append(disk.element());
      }
    }
    if (booted) {
      keepBootable();
    }
    VmCopy.Seed seed = copy.seed();
    reportMissing();
    if (seed != null) {
      addSeed(seed.file());
    }
  }

  private void keepUnchanged() {
    for (DefinedDisk then : snapshot.disks()) {
      place(then.device(), disk -> isSameDevice(disk, then));
    }
    // By source first: a pending edit may have moved a disk to another device.
    for (DefinedDisk open : live.disks()) {
      if (snapshot.disk(open.device()).isEmpty()) {
        place(open.device(), disk -> sameSource(disk, open) && !isNeeded(disk));
      }
    }
    for (String device : List.copyOf(unplaced.keySet())) {
      if (snapshot.disk(device).isEmpty()) {
        place(device, disk -> disk.device().equals(device) && disk.writable());
      }
    }
  }

  /// True if a disk of the snapshot is going to be added under this one's name.
  private boolean isNeeded(DefinedDisk disk) {
    return unplaced.containsKey(disk.device()) && snapshot.disk(disk.device()).isPresent();
  }

  private void place(String device, Predicate<DefinedDisk> matches) {
    Optional<DefinedDisk> disk = others.stream().filter(matches).findFirst();
    Path file = disk.isPresent() ? unplaced.remove(device) : null;
    if (file != null) {
      others.remove(disk.orElseThrow());
      pointAt(disk.orElseThrow(), file);
    }
  }

  private boolean isSameDevice(DefinedDisk now, DefinedDisk then) {
    return identity(now).equals(identity(then))
        && (!isSameMachine()
            || PciOrder.addressOf(then.element()).isEmpty()
            || PciOrder.addressOf(then.element()).equals(PciOrder.addressOf(now.element())));
  }

  private static List<Object> identity(DefinedDisk disk) {
    return List.of(
        disk.device(),
        bus(disk),
        disk.writable(),
        disk.isRemovable(),
        Stream.of("serial", "wwn")
            .map(name -> Xml.child(disk.element(), name).map(Element::getTextContent))
            .toList());
  }

  /// The addresses of one chipset are not valid on another.
  private boolean isSameMachine() {
    return Xml.child(snapshot.root(), "devices")
        .map(PciOrder::new)
        .filter(then -> then.rootModel().equals(pci.rootModel()))
        .isPresent();
  }

  private void dropOthers() {
    for (DefinedDisk disk : others) {
      String item = "disk " + disk.device();
      boolean later = !snapshot.disks().isEmpty() && snapshot.disk(disk.device()).isEmpty();
      if (isSeed(disk.device())) {
        drop(disk, SEED);
      } else if (unplaced.containsKey(disk.device())) {
        disk.remove();
        edits.changed(item, "as in the snapshot");
      } else if (later && !disk.isRemovable()) {
        drop(disk, "not in the snapshot");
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

  /// Names the disks that the snapshot defines without their data, and the original has lost.
  private void reportMissing() {
    for (DefinedDisk then : snapshot.disks()) {
      String device = then.device();
      if (stored.disk(device).isEmpty()
          && !copy.disks().containsKey(device)
          && others.stream().noneMatch(disk -> disk.device().equals(device))
          && (!then.isRemovable() || isSeed(device))) {
        edits.dropped(
            AllowList.printable("disk " + device),
            isSeed(device) ? SEED : "the snapshot has no copy, and the original no longer has it");
      }
    }
  }

  /// A disk that was attached only to the running VM is not in the snapshot's definition.
  private DefinedDisk add(String device, Path file) throws VmException {
    boolean named = device.matches("(vd|sd|hd|fd)[a-z]{1,3}") && stored.disk(device).isEmpty();
    Definition from = snapshot.disk(device).isPresent() ? snapshot : live;
    List<Element> allowed =
        Xml.descendants(AllowList.apply(from.root()).domain(), "devices").stream()
            .flatMap(each -> Xml.children(each).stream())
            .toList();
    Optional<DefinedDisk> known =
        allowed.stream()
            .filter(each -> named && each.getLocalName().equals("disk"))
            .map(DefinedDisk::new)
            .filter(each -> each.device().equals(device) && (from == snapshot || each.writable()))
            .findFirst();
    if (known.isEmpty()) {
      DefinedDisk disk = newDisk(named ? device : nextVirtioName(), file);
      edits.changed("disk " + disk.device(), "default settings, because its own are unknown");
      return disk;
    }

    boolean addressed = from == snapshot && isSameMachine();
    DefinedDisk disk = new DefinedDisk(insert(known.get().element(), addressed));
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
      allowed.stream().filter(controls).forEach(controller -> insert(controller, addressed));
    }
    return disk;
  }

  /// A device that has taken this one's address or boot order since the snapshot loses it.
  private Element insert(Element source, boolean addressed) {
    Element device = (Element) devices.getOwnerDocument().importNode(source, true);
    Xml.children(device, "driver").forEach(driver -> driver.removeAttribute("iothread"));
    if (!addressed) {
      Xml.remove(device, "address");
    }
    if (!Xml.descendants(stored.root(), "os", "boot").isEmpty()) {
      Xml.remove(device, "boot");
    }
    String address = PciOrder.addressOf(device);
    for (Element other : Xml.children(devices)) {
      if (!address.isEmpty() && address.equals(PciOrder.addressOf(other))) {
        Xml.remove(other, "address");
      }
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
