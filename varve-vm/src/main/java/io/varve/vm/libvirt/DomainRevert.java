// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.NonFileDisk;
import io.varve.engine.vm.SnapshotDefinition.Trust;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmReversion;
import io.varve.ffi.libvirt.LibvirtException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.w3c.dom.Element;

/// Builds the definition that a revert gives a domain, and compares it with the stored one.
///
/// | A writable disk | After the revert |
/// |---|---|
/// | is reverted | attached as in the snapshot |
/// | is excluded, or marked `snapshot='no'` | stays attached |
/// | is defined in the snapshot, without its data | stays attached, or is attached again if it exists |
/// | other | detached |
final class DomainRevert {
  static final String KEEP = "To revert only the disks, use 'vm revert --keep-definition'.";

  private final DomainFactory factory;
  private final Domain domain;
  private final VmReversion reversion;
  private final Trust trust;

  /// The stored definition, with files in place of served disks.
  private final Definition present;

  private final SnapshotDomain snapshot;
  private final Definition then;

  DomainRevert(DomainFactory factory, Domain domain, VmReversion reversion)
      throws VmException, LibvirtException {
    this.factory = factory;
    this.domain = domain;
    this.reversion = reversion;
    trust = reversion.snapshot().trust();
    present = new StoredDefinition(domain).read();
    List<DefinedDisk> leftOut = leftOut();
    for (GivenDisk served : reversion.served()) {
      present
          .known(served)
          .filter(disk -> disk.served().isPresent())
          .ifPresent(disk -> disk.giveBack(served.files().getFirst()));
    }
    present.disks().stream()
        .filter(disk -> disk.isOneOf(List.copyOf(reversion.snapshot().disks().values())))
        .forEach(disk -> Xml.remove(disk.element(), "backingStore"));
    BootDefinition.nameVariables(present, domain);
    snapshot = new SnapshotDomain(reversion.snapshot(), present, domain.connection());
    then = snapshot.definition();
    arrangeDisks(leftOut);
  }

  /// The engine names the devices as the guest has them, and a pending edit may have moved one.
  private List<DefinedDisk> leftOut() throws LibvirtException {
    List<DefinedDisk> live = domain.ofGuest().disks();
    return present.disks().stream()
        .filter(disk ->
            disk.isMarkedNoSnapshot()
                || reversion
                    .leftOut()
                    .contains(
                        live.stream()
                            .filter(each -> SnapshotDomain.hasSameSource(each, disk))
                            .findFirst()
                            .orElse(disk)
                            .device()))
        .toList();
  }

  private boolean isReverted(DefinedDisk disk) {
    return disk.isOneOf(List.copyOf(reversion.reverted()));
  }

  private void arrangeDisks(List<DefinedDisk> leftOut) throws VmException, LibvirtException {
    List<DefinedDisk> unplaced = new ArrayList<>(present.disks());
    unplaced.removeIf(this::isReverted);
    List<DefinedDisk> absent = new ArrayList<>();
    for (DefinedDisk disk : then.disks()) {
      Optional<DefinedDisk> own = snapshot.withSourceOf(disk);
      if (own.isEmpty() && disk.writable() && !disk.isRemovable()) {
        absent.add(disk);
      } else if (own.isPresent() && unplaced.remove(own.get()) && leftOut.contains(own.get())) {
        replace(disk, own.get());
      }
    }
    for (DefinedDisk disk : absent) {
      // An image outside the pools may have been moved or adopted since.
      Optional<DefinedDisk> successor =
          present
              .disk(disk.device())
              .filter(own -> own.writable() && !own.isRemovable() && unplaced.contains(own))
              .filter(_ -> !reversion.snapshot().disks().containsKey(disk.device()));
      if (successor.isPresent()) {
        unplaced.remove(successor.get());
        replace(disk, successor.get());
      } else if (disk.file().filter(reversion.deleted()::contains).isPresent()) {
        snapshot.omit(disk, "it was deleted");
      } else if (isReverted(disk) || !snapshot.omitIfMissing(disk)) {
        requireUnused(disk);
      }
    }
    for (DefinedDisk disk : unplaced) {
      if (leftOut.contains(disk)) {
        add(disk);
      }
    }
    for (String device : reversion.snapshot().disks().keySet()) {
      if (then.disk(device).isEmpty()) {
        throw new VmException(
            "the snapshot's definition lacks its disk " + AllowList.printable(device), KEEP);
      }
    }
  }

  /// The disk keeps its settings, and gets the place that it had in the snapshot.
  private void replace(DefinedDisk place, DefinedDisk own) {
    Element copy = (Element) then.root().getOwnerDocument().importNode(own.element(), true);
    for (String name : List.of("target", "address", "boot")) {
      Xml.remove(copy, name);
      Xml.children(place.element(), name).forEach(child -> Xml.addCopy(copy, child));
    }
    place.element().getParentNode().replaceChild(copy, place.element());
  }

  /// Adds a disk that the snapshot lacks, with its controller.
  private void add(DefinedDisk disk) throws VmException {
    if (then.disk(disk.device()).isPresent()) {
      throw new VmException(
          "disk %s of '%s' is left out of reverts, and the snapshot has another disk there"
              .formatted(disk.device(), domain.name()),
          "Give it another target with virsh edit. " + KEEP);
    }
    Element copy = (Element) disk.element().cloneNode(true);
    if (!Xml.descendants(then.root(), "os", "boot").isEmpty()) {
      Xml.remove(copy, "boot");
    }
    if (Xml.child(then.root(), "iothreads").isEmpty()) {
      Xml.children(copy, "driver").forEach(driver -> driver.removeAttribute("iothread"));
    }
    boolean sameChipset = pci(then).rootModel().equals(pci(present).rootModel());
    for (Element controller : Xml.descendants(present.root(), "devices", "controller")) {
      if (controls(controller, copy)
          && (sameChipset || !controller.getAttribute("type").equals("pci"))
          && Xml.descendants(then.root(), "devices", "controller").stream()
              .noneMatch(each -> controls(each, copy))) {
        insert((Element) controller.cloneNode(true), sameChipset);
      }
    }
    insert(copy, sameChipset);
  }

  private void insert(Element device, boolean sameChipset) {
    if (!sameChipset) {
      Xml.remove(device, "address");
    }
    new ItemMerge(then.root())
        .add(new WithheldItem(WithheldItem.DEVICES, device, List.of(), false));
  }

  private static PciOrder pci(Definition definition) {
    return new PciOrder(Xml.child(definition.root(), "devices").orElse(definition.root()));
  }

  private static boolean controls(Element controller, Element disk) {
    Element address = Xml.child(disk, "address").orElse(disk);
    String type = controller.getAttribute("type");
    String index = controller.getAttribute("index");
    return switch (address.getAttribute("type")) {
      case "pci" ->
          type.equals("pci")
              && index.equals(Integer.decode(address.getAttribute("bus")).toString());
      case "drive" ->
          index.equals(address.getAttribute("controller"))
              && Xml.children(disk, "target").stream()
                  .anyMatch(target -> target.getAttribute("bus").equals(type));
      default -> false;
    };
  }

  /// A disk may have been given to another domain since it was detached.
  private void requireUnused(DefinedDisk disk) throws VmException, LibvirtException {
    if (Xml.child(disk.element(), "shareable").isPresent()) {
      return;
    }
    for (Definition other : domain.others()) {
      if (other.disks().stream().anyMatch(each -> SnapshotDomain.hasSameSource(each, disk))) {
        throw new VmException(
            "domain '%s' now has the disk that was %s in the snapshot"
                .formatted(other.name(), AllowList.printable(disk.device())),
            "Detach it there. " + KEEP);
      }
    }
  }

  VmReversion.Preview preview() throws IOException {
    // The allow-list would only add differences, such as the settings that it resets.
    DomainBuilder exact = new DomainBuilder(snapshot.toVm(true, List.of(), false));
    exact.takeAddresses(present);
    exact.identify(domain.name(), domain.calls().uuid());
    if (differences(exact).isEmpty()) {
      return new VmReversion.Preview(false, snapshot.omitted(), unreverted(exact.definition()));
    }
    DomainBuilder built = build();
    List<String> withheld =
        new WithheldRecord(present.root()).missing().stream().map(WithheldItem::xml).toList();
    boolean differs =
        !differences(built).isEmpty()
            || !built.withheldItems().stream().map(WithheldItem::xml).allMatch(withheld::contains);
    return new VmReversion.Preview(differs, changes(built), unreverted(built.definition()));
  }

  List<VmCloneChange> run() throws IOException {
    DomainBuilder built = build();
    List<VmCloneChange> changes = changes(built);
    factory.store(domain.connection(), built);
    return changes;
  }

  /// The new definition, with the disks that are served again afterwards.
  Definition next() throws IOException {
    Definition next = domain.parse(build().definition().xml());
    for (GivenDisk served : reversion.served()) {
      Optional<DefinedDisk> disk = next.known(served);
      if (disk.isPresent()) {
        disk.get().takeFrom(served);
      }
    }
    return next;
  }

  private DomainBuilder build() throws IOException {
    PresentParts known = new PresentParts(present);
    // The revert of the disks puts the state of an unchanged TPM in place.
    boolean sameTpm = Xml.descendants(then.root(), "devices", "tpm").stream().anyMatch(known::has);
    List<VmFile> files =
        reversion.files().stream()
            .filter(file -> !sameTpm || !FirmwareStore.Kind.TPM.includes(file.name()))
            .toList();
    boolean sameDomain =
        then.name().equals(present.name())
            && DomainBuilder.uuidOf(then.root()).equals(DomainBuilder.uuidOf(present.root()));
    DomainBuilder built =
        factory.build(
            domain.connection(), snapshot.toVm(trust.skipsAllowList(), files, sameDomain), known);
    if (trust == Trust.RESTRICTED) {
      known.requireNoMoreAccess(built.definition(), KEEP);
    }
    if (!DefinedFiles.hasVariables(present.root())) {
      SharedState.requireOwn(
          FirmwareStore.Kind.UEFI,
          domain.connection(),
          built.definition().root(),
          StateFolders.of(domain.uri(), domain.connection()));
    }
    return built;
  }

  private List<VmCloneChange> differences(DomainBuilder built) {
    return new DefinitionDiff(trust != Trust.RESTRICTED).between(present, built.definition());
  }

  private List<VmCloneChange> changes(DomainBuilder built) {
    return Stream.of(differences(built), snapshot.omitted(), built.changes())
        .flatMap(List::stream)
        .map(change -> trust == Trust.RESTRICTED ? withoutXml(change) : change)
        .toList();
  }

  /// Only an administrator may read a snapshot's definition.
  private static VmCloneChange withoutXml(VmCloneChange change) {
    VmCloneChange.Withheld item = change.withheld();
    return item == null
        ? change
        : new VmCloneChange(
            change.kind(),
            change.item(),
            change.detail(),
            new VmCloneChange.Withheld("", item.effect(), item.applicable(), item.cure()));
  }

  private List<String> unreverted(Definition built) throws LibvirtException {
    Definition next = Volumes.resolve(built, domain.connection());
    return Stream.concat(
            next.disks().stream()
                .filter(disk -> disk.writable() && !isReverted(disk))
                .filter(disk -> disk.file().isPresent() || disk.served().isPresent())
                .map(DefinedDisk::device),
            next.nonFileDisks().stream().filter(NonFileDisk::writable).map(NonFileDisk::device))
        .toList();
  }
}
