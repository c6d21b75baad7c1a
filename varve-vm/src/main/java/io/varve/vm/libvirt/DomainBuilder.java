// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static io.varve.engine.model.VmCloneChange.Kind.CHANGED;
import static io.varve.engine.model.VmCloneChange.Kind.DROPPED;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.model.VmCloneChange.Effect;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.FirmwareStore.Kind;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.VariablesFile;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.ffi.libvirt.LibvirtException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Attr;
import org.w3c.dom.Element;
import org.w3c.dom.Node;

/// Builds the definition of a [NewVm] for this host, and lists the files to copy. It writes
/// nothing.
final class DomainBuilder {
  /// A saved file to install.
  ///
  /// @param qcow2 the format that the new definition expects
  record Copy(Path saved, boolean qcow2) {
    byte[] content() throws IOException {
      return VariablesFile.read(saved, qcow2);
    }
  }

  private final NewVm vm;
  private final Element original;
  private final Definition built;
  private final List<VmCloneChange> changes = new ArrayList<>();
  private final Map<Path, Copy> copies = new LinkedHashMap<>();
  private final List<VmFile> unplaced;
  private final Withholding withheld;

  /// See [DisplayPasswords#withPasswordsOf].
  private final String storedText;

  private final Set<String> removed = new HashSet<>();
  private boolean keepsFirmware;

  DomainBuilder(NewVm vm) throws VmException {
    this(vm, PresentParts.NONE);
  }

  /// @param present an untrusted definition keeps these parts
  DomainBuilder(NewVm vm, PresentParts present) throws VmException {
    this.vm = vm;
    this.keepsFirmware = vm.trusted();
    this.unplaced = new ArrayList<>(vm.files());
    try {
      Definition stored = DisplayListeners.reopen(vm.definition());
      original = stored.root();
      if (!original.getTagName().equals("domain")) {
        throw new LibvirtException(LibvirtException.XML_ERROR, "it has no <domain>");
      }
      List<WithheldItem> earlier = new WithheldRecord(original).missing();
      storedText = DisplayPasswords.withPasswordsOf(earlier, vm.definition());
      withheld =
          new Withholding(
              original, type -> !DisplayPasswords.unprotected(storedText).contains(type));
      complete(earlier);
      for (DefinedDisk disk : stored.disks()) {
        Path file = vm.disks().get(disk.device());
        if (vm.excluded().contains(disk.device())) {
          disk.remove();
          change(DROPPED, "disk " + disk.device(), "excluded");
        } else if (file != null && disk.served().isPresent()) {
          // Its settings are in the metadata, which the allow-list drops.
          disk.giveBack(file);
        }
      }
      if (vm.trusted()) {
        built = Definition.parse(stored.xml());
      } else {
        AllowList.Result allowed = AllowList.apply(original, present);
        changes.addAll(withheld.addAll(allowed.dropped()));
        built = Definition.parse(Xml.text(allowed.domain()));
        defaults(present);
        if (present.hasFirmwareOf(original)) {
          keepFirmware();
        }
      }
    } catch (LibvirtException e) {
      throw malformed(e);
    }
    if (vm.newGeneration()) {
      built.renewGenerationId();
    }
    disks();
    withheld.requireBounded();
  }

  /// Returns to the full definition if that passes the allow-list next, or the user trusts it. A
  /// definition that is trusted only because this host has stored it keeps its items withheld.
  private void complete(List<WithheldItem> earlier) {
    new WithheldRecord(original).write(List.of(), false);
    for (WithheldItem item : earlier) {
      if ((vm.trusted() && !vm.addsWithheld()) || !new ItemMerge(original).add(item)) {
        withheld.carry(item);
      }
    }
  }

  /// Moves a part of the new definition to the withheld items.
  ///
  /// @param path below `domain`, as in [WithheldItem#parts]
  void withhold(String path, String reason) {
    WithheldItem.at(original, path).forEach(node -> withheld.add(node, reason));
    remove(path);
  }

  void remove(String path) {
    for (Node node : WithheldItem.at(built.root(), path)) {
      if (node instanceof Attr attribute) {
        attribute.getOwnerElement().removeAttributeNode(attribute);
      } else {
        node.getParentNode().removeChild(node);
      }
    }
  }

  /// Keeps the withheld items that the domain has now, which this host trusts already.
  void keepPresent(Definition present) {
    withheld.release(item ->
        new ItemMerge(present.root()).hasExactly(item) && new ItemMerge(built.root()).add(item));
  }

  /// Gives the displays the passwords that they have in the existing domain, and withholds the
  /// others that the snapshot is known to have had.
  ///
  /// @param existing with its passwords; null for a new domain
  void restorePasswords(@Nullable Definition existing, DomainAddress address) {
    changes.addAll(DisplayPasswords.restore(built, storedText, existing, address));
    withheld.addPasswords(DisplayPasswords.withPassword(storedText));
    List<String> present = DisplayPasswords.withPassword(DisplayPasswords.comments(built));
    withheld.release(
        item -> item.isPassword() && present.contains(item.element().getAttribute("type")));
  }

  List<WithheldItem> withheldItems() {
    return withheld.items();
  }

  /// Stores the withheld items in the new definition, once that is complete.
  ///
  /// @param autostart it is wanted once no protection is missing
  /// @return true if a protection is missing
  boolean recordWithheld(boolean autostart) {
    WithheldRecord record = new WithheldRecord(built.root());
    List<WithheldItem> items = withheld.items();
    boolean unprotected = items.stream().anyMatch(item -> item.effect() == Effect.PROTECTION);
    record.write(items, autostart && unprotected);
    return unprotected;
  }

  /// The interfaces of the new definition, and the withheld ones.
  List<Element> allInterfaces() {
    return Stream.concat(devices("interface").stream(), withheld.interfaces().stream()).toList();
  }

  String storedText() {
    return storedText;
  }

  static VmException malformed(LibvirtException cause) {
    return new VmException(
        "the stored definition is not a libvirt domain: "
            + AllowList.printable("" + cause.getMessage()),
        "Define the VM with virt-install --import.",
        cause);
  }

  /// Replaces the host side of ports and displays, which the allow-list has left out.
  private void defaults(PresentParts present) {
    for (Element device : devices("serial", "console")) {
      if (!device.hasAttribute("type")) {
        device.setAttribute("type", "pty");
      }
    }
    devices("graphics").stream()
        .filter(display -> !present.has(display))
        .forEach(DomainBuilder::listenLocally);
  }

  /// Adds the firmware, which the allow-list has left out.
  private void keepFirmware() {
    keepsFirmware = true;
    for (Element from : Xml.children(original, "os")) {
      Element os = Xml.child(built.root(), "os").orElseGet(() -> Xml.add(built.root(), "os"));
      if (from.hasAttribute("firmware")) {
        os.setAttribute("firmware", from.getAttribute("firmware"));
      }
      Firmware.ELEMENTS.forEach(
          name -> Xml.children(from, name).forEach(child -> Xml.addCopy(os, child)));
    }
  }

  /// Without an address, libvirt uses that of `qemu.conf`, which may be public.
  private static void listenLocally(Element graphics) {
    String address =
        graphics.hasAttribute("listen") ? graphics.getAttribute("listen") : "127.0.0.1";
    graphics.removeAttribute("listen");
    if (Xml.children(graphics, "listen").isEmpty()) {
      Xml.add(graphics, "listen").setAttribute("type", "address");
    }
    for (Element listen : Xml.children(graphics, "listen")) {
      if (listen.getAttribute("type").equals("address")) {
        graphics.setAttribute("autoport", "yes");
        if (!listen.hasAttribute("address")) {
          listen.setAttribute("address", address);
        }
      }
    }
  }

  private void disks() throws VmException {
    Map<String, Path> files = new TreeMap<>(vm.disks());
    for (DefinedDisk disk : built.disks()) {
      Path file = files.remove(disk.device());
      String source = vm.sources().get(disk.device());
      if (source != null) {
        Xml.remove(disk.element(), "mirror");
        disk.takeSource(parseDisk(source), file == null);
      } else if (file != null) {
        Xml.remove(disk.element(), "source");
        Xml.remove(disk.element(), "mirror");
        disk.pointAt(file);
      } else if (!vm.trusted()) {
        withholdSource(disk, "not in the snapshot");
      } else if ((disk.isRemovable() || !disk.writable())
          && disk.file().filter(Files::notExists).isPresent()) {
        Xml.remove(disk.element(), "source");
        Xml.remove(disk.element(), "backingStore");
        withholdSource(disk, "its file is missing");
      }
    }
    if (!files.isEmpty()) {
      throw new VmException(
          "the stored definition has no usable disk " + String.join(", ", files.keySet()),
          "Define the VM with virt-install --import.");
    }
    for (DefinedDisk disk : originalDisks()) {
      String source = vm.sources().get(disk.device());
      if (source != null || vm.disks().containsKey(disk.device())) {
        reportFileSettings(disk, source == null ? "" : source);
      }
    }
  }

  /// @param source of the restored disk, if that has one
  private void reportFileSettings(DefinedDisk disk, String source) {
    if (!Xml.descendants(disk.element(), "source", "seclabel").isEmpty()
        && !source.contains("<seclabel")) {
      change(DROPPED, "disk " + disk.device() + ": seclabel", "it belongs to the original's file");
    }
    if (!source.contains("<encryption")) {
      Stream.of("encryption", "source/encryption")
          .flatMap(path -> WithheldItem.at(disk.element(), path).stream())
          .forEach(encryption -> withheld.add(encryption, null));
    }
  }

  /// For a disk or a medium that is not in the snapshot.
  private void withholdSource(DefinedDisk disk, String cause) {
    boolean drive = disk.isRemovable();
    String reason = cause + (drive ? "; the drive is empty" : "");
    if (!drive) {
      disk.element().getParentNode().removeChild(disk.element());
    }
    for (DefinedDisk before : originalDisks()) {
      if (!before.device().equals(disk.device())
          || (drive && Xml.child(before.element(), "source").isEmpty())) {
        continue;
      }
      if (!drive) {
        withheld.add(before.element(), reason);
      } else if (!sourceOf(disk.device()).isEmpty()) {
        Stream.of("@type", "driver/@type", "source")
            .flatMap(path -> WithheldItem.at(before.element(), path).stream())
            .forEach(node -> withheld.add(node, reason));
      }
    }
  }

  private List<DefinedDisk> originalDisks() {
    return Xml.descendants(original, "devices", "disk").stream().map(DefinedDisk::new).toList();
  }

  private static DefinedDisk parseDisk(String xml) throws VmException {
    try {
      return new DefinedDisk(Xml.parse(xml).getDocumentElement());
    } catch (LibvirtException e) {
      throw malformed(e);
    }
  }

  private String sourceOf(String device) {
    return Xml.descendants(original, "devices", "disk").stream()
        .filter(disk -> new DefinedDisk(disk).device().equals(device))
        .flatMap(disk -> Xml.children(disk, "source").stream())
        .flatMap(
            source -> Stream.of("file", "dev", "dir", "volume", "name").map(source::getAttribute))
        .filter(name -> !name.isEmpty())
        .map(name -> " " + name)
        .findFirst()
        .orElse("");
  }

  /// The UUID of a definition, if it is well-formed.
  static Optional<String> uuidOf(Element domain) {
    return Xml.child(domain, "uuid")
        .map(uuid -> uuid.getTextContent().strip().toLowerCase(Locale.ROOT))
        .filter(uuid -> new DomainAddress("", uuid).isUuid());
  }

  void identify(String name, String uuid) {
    built.root().removeAttribute("id");
    Map.of("name", name, "uuid", uuid)
        .forEach((key, value) -> {
          Xml.remove(built.root(), key);
          Xml.add(built.root(), key).setTextContent(value);
        });
    // libvirt refuses a UUID in the SMBIOS data that differs from the domain's.
    Xml.descendants(built.root(), "sysinfo", "system", "entry").stream()
        .filter(entry -> entry.getAttribute("name").equals("uuid"))
        .forEach(entry -> entry.setTextContent(uuid));
  }

  /// For a domain beside its original, whose addresses it must not use.
  void renewAddresses(String reason) {
    removeAddresses();
    change(CHANGED, "UUID and MAC addresses", "new, because " + reason);
    if (!devices("interface").isEmpty()) {
      change(CHANGED, "network", "a guest whose settings name the old MAC address gets none");
    }
  }

  /// A copy inherits the snapshots of its original. If the stored definition is of another domain
  /// than `owner`, its interfaces get the owner's addresses, in order.
  void takeAddresses(Definition owner) {
    if (uuidOf(original).equals(uuidOf(owner.root()))) {
      return;
    }
    removeAddresses();
    List<Element> cards = devices("interface");
    List<Element> own = Xml.descendants(owner.root(), "devices", "interface", "mac");
    for (int i = 0; i < Math.min(cards.size(), own.size()); i++) {
      Xml.add(cards.get(i), "mac").setAttribute("address", own.get(i).getAttribute("address"));
    }
  }

  private void removeAddresses() {
    for (Element card : allInterfaces()) {
      Xml.remove(card, "mac");
      Xml.remove(card, "target");
      Xml.descendants(card, "virtualport", "parameters")
          .forEach(port -> port.removeAttribute("interfaceid"));
    }
    built.renewGenerationId();
  }

  /// Removes all devices of these kinds, and what was reported about them.
  void removeDevices(String... kinds) {
    devices(kinds).forEach(device -> device.getParentNode().removeChild(device));
    removed.addAll(List.of(kinds));
  }

  boolean isTrusted() {
    return vm.trusted();
  }

  /// The firmware is chosen by the machine type of the original.
  void useMachine(String machine) {
    Stream.of(original, built.root())
        .flatMap(domain -> Xml.descendants(domain, "os", "type").stream())
        .forEach(type -> type.setAttribute("machine", machine));
  }

  /// Makes [#firmware] choose one of this host's, although the definition is trusted.
  void discardFirmware() {
    keepsFirmware = false;
    for (Element os : Xml.children(built.root(), "os")) {
      os.removeAttribute("firmware");
      Firmware.ELEMENTS.forEach(name -> Xml.remove(os, name));
    }
  }

  /// Where the UEFI variables belong: in the file that the domain has, or had if it is defined
  /// again, or else in the one that libvirt would choose.
  ///
  /// @param own the state of the domain that exists now, if any
  Path variablesTarget(List<FirmwareStore> own, StateFolders folders, String name)
      throws LibvirtException {
    String variables = DefinedFiles.variablesName(original);
    List<VmFile> former = vm.formerFiles();
    List<FirmwareStore> defined =
        former != null && vm.trusted()
            ? DefinedFiles.stores(built.root(), () -> folders)
            : List.of();
    return Stream.concat(
            Stream.concat(
                    DefinedFiles.in(own).stream(), Stream.ofNullable(former).flatMap(List::stream))
                .filter(file -> file.name().equals(variables))
                .map(VmFile::file),
            defined.stream().flatMap(store -> store.placeOf(variables).stream()))
        .findFirst()
        .orElse(
            variables.equals(FirmwareStore.VARSTORE)
                ? folders.varstore(name)
                : folders.variables(name));
  }

  boolean mayOverwrite(Path file) {
    List<VmFile> former = vm.formerFiles();
    return vm.replace()
        && former != null
        && former.stream().anyMatch(each -> each.file().equals(file));
  }

  /// @param target the file for the domain's UEFI variables. It keeps its contents if none were
  ///   saved. If the format changes, so does its extension
  /// @param qcow2 false if this host's libvirt would open qcow2 variables as a raw file
  void firmware(List<FirmwareDescriptor> installed, Path target, boolean qcow2) throws IOException {
    Optional<VmFile> saved =
        unplaced.stream()
            .filter(file -> file.name().equals(DefinedFiles.variablesName(original)))
            .findFirst();
    Path variables =
        saved.map(VmFile::file).orElse(vm.replace() && Files.exists(target) ? target : null);
    Firmware firmware =
        new Firmware(
            installed.stream().filter(each -> qcow2 || each.format().equals("raw")).toList(),
            changes);
    if (variables == null && DefinedFiles.hasVariables(original)) {
      lacks(Kind.UEFI, "the firmware's defaults");
    }
    if (!(keepsFirmware
        ? firmware.keep(built.root(), variables)
        : firmware.choose(original, built.root(), variables))) {
      return;
    }
    saved.ifPresent(unplaced::remove);
    Optional<Element> varstore = DefinedFiles.varstore(built.root());
    if (varstore.isPresent()) {
      varstore.get().setAttribute("path", target.toString());
      saved.ifPresent(file -> copies.put(target, new Copy(file.file(), false)));
      return;
    }
    Element nvram = Xml.descendants(built.root(), "os", "nvram").getFirst();
    if (!qcow2) {
      nvram.removeAttribute("format");
    }
    boolean asQcow2 = nvram.getAttribute("format").equals("qcow2");
    boolean converted = VariablesFile.isQcow2(target) != asQcow2;
    Path file =
        converted
            ? Path.of(target.toString().replaceFirst("\\.(fd|qcow2)$", asQcow2 ? ".qcow2" : ".fd"))
            : target;
    nvram.removeAttribute("type");
    nvram.setTextContent(file.toString());
    if (variables != null && (saved.isPresent() || converted)) {
      copies.put(file, new Copy(variables, asQcow2));
    }
  }

  void tpm(StateFolders folders, String uuid) {
    for (Element backend : DefinedFiles.emulatedTpms(built.root())) {
      Path folder = folders.tpm(uuid, backend.getAttribute("version"));
      if (unplaced.stream().noneMatch(file -> Kind.TPM.includes(file.name()))) {
        lacks(Kind.TPM, "an empty TPM");
      }
      for (VmFile file : List.copyOf(unplaced)) {
        boolean single = file.name().equals(FirmwareStore.TPM_FILE);
        new FirmwareStore(Kind.TPM, single ? folder.resolve("state") : folder, !single)
            .placeOf(file.name())
            .ifPresent(target -> {
              Xml.remove(backend, "source");
              if (single) {
                Element source = Xml.add(backend, "source");
                source.setAttribute("type", "file");
                source.setAttribute("path", target.toString());
              }
              unplaced.remove(file);
              copies.put(target, new Copy(file.file(), false));
            });
      }
    }
  }

  /// A domain that is redefined keeps its own state, or gets it in a later step.
  private void lacks(Kind kind, String instead) {
    if (!vm.replace()) {
      change(CHANGED, kind.label(), "not in the snapshot; " + instead + " instead");
    }
  }

  /// The devices of these kinds in the new definition.
  List<Element> devices(String... kinds) {
    return Stream.of(kinds)
        .flatMap(kind -> Xml.descendants(built.root(), "devices", kind).stream())
        .toList();
  }

  void change(VmCloneChange.Kind kind, String item, String detail) {
    changes.add(new VmCloneChange(kind, AllowList.printable(item), detail));
  }

  Definition definition() {
    return built;
  }

  /// The saved files, by their destination.
  Map<Path, Copy> copies() {
    return copies;
  }

  List<VmCloneChange> changes() {
    Stream<VmCloneChange> unused =
        unplaced.stream()
            .map(file ->
                new VmCloneChange(
                    DROPPED,
                    AllowList.printable(file.name()),
                    "no firmware or TPM on this host can use it"));
    return Stream.concat(
            withheld.changes().stream(), Stream.concat(changes.stream(), unused).distinct())
        .filter(change -> !isOfRemovedDevice(change))
        .toList();
  }

  private boolean isOfRemovedDevice(VmCloneChange change) {
    return change.kind() == DROPPED && removed.contains(change.item().split("[ :]", 2)[0]);
  }
}
