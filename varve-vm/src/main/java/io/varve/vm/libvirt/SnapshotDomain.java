// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.model.VmCloneChange;
import io.varve.engine.vm.NewVm;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.SnapshotDefinition;
import io.varve.engine.vm.SnapshotDefinition.Trust;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.w3c.dom.Element;

/// Prepares the definition in a snapshot for a [DomainBuilder], which makes that of a revert or a
/// clone from it. The disks in pools get their active layers. A medium that is gone is ejected, and
/// an emulator or a machine type that is gone is replaced.
final class SnapshotDomain {
  private final SnapshotDefinition snapshot;
  private final Definition then;
  private final @Nullable Definition present;
  private final List<VmCloneChange> omitted = new ArrayList<>();

  /// @param present the domain's stored definition; null if it is gone
  SnapshotDomain(
      SnapshotDefinition snapshot, @Nullable Definition present, LibvirtConnection connection)
      throws VmException, LibvirtException {
    this.snapshot = snapshot;
    this.present = present;
    Definition parsed;
    try {
      parsed = DisplayListeners.reopen(snapshot.text());
    } catch (LibvirtException e) {
      throw DomainBuilder.malformed(e);
    }
    then = Volumes.resolve(parsed, connection);
    then.lend(Set.of());
    for (DefinedDisk disk : then.disks()) {
      Path layer = snapshot.disks().get(disk.device());
      if (layer != null) {
        pointAt(disk, layer);
      }
      Optional<DefinedDisk> own = withSourceOf(disk);
      if (own.isPresent()) {
        disk.takeSource(own.get(), layer == null);
      } else if (layer == null && (disk.isRemovable() || !disk.writable())) {
        omitIfMissing(disk);
      }
    }
    if (present != null) {
      takeVariablesPath(present);
    }
    replaceMissingEmulator();
    replaceMissingMachine(connection);
  }

  /// libvirt does not store a definition whose emulator is gone. Without one, it takes its default.
  private void replaceMissingEmulator() {
    String own = present == null ? "" : emulator(present);
    for (Element emulator : Xml.descendants(then.root(), "devices", "emulator")) {
      String program = emulator.getTextContent().strip();
      if (!program.equals(own) && Files.notExists(Path.of(program))) {
        replaced("emulator " + program, own.isEmpty() ? "libvirt's default" : own);
        emulator.setTextContent(own);
        if (own.isEmpty()) {
          emulator.getParentNode().removeChild(emulator);
        }
      }
    }
  }

  /// QEMU removes old machine types. The capabilities describe only the emulators of packages.
  private void replaceMissingMachine(LibvirtConnection connection)
      throws VmException, LibvirtException {
    Element type = type(then).orElse(null);
    String machine = type == null ? "" : type.getAttribute("machine");
    if (type == null
        || machine.isEmpty()
        || (present != null
            && type(present)
                .filter(own -> own.getAttribute("machine").equals(machine))
                .isPresent())) {
      return;
    }
    Element capabilities = Xml.parse(connection.capabilities()).getDocumentElement();
    List<Element> listed = new ArrayList<>();
    for (Element arch : Xml.descendants(capabilities, "guest", "arch")) {
      if (arch.getAttribute("name").equals(type.getAttribute("arch"))
          && Xml.children(arch, "emulator").stream()
              .anyMatch(each -> List.of("", each.getTextContent()).contains(emulator(then)))) {
        listed.addAll(Xml.children(arch, "machine"));
        listed.addAll(Xml.descendants(arch, "domain", "machine"));
      }
    }
    MachineTypes machines = new MachineTypes(listed);
    if (!listed.isEmpty() && !machines.has(machine)) {
      String equivalent =
          machines
              .equivalent(machine)
              .orElseThrow(() ->
                  new VmException(
                      "this host's QEMU lacks the snapshot's machine type '%s'"
                          .formatted(AllowList.printable(machine)),
                      "Install a QEMU that has it. " + DomainRevert.KEEP));
      replaced("machine type " + machine, equivalent);
      type.setAttribute("machine", equivalent);
    }
  }

  private static String emulator(Definition definition) {
    return Xml.descendants(definition.root(), "devices", "emulator").stream()
        .map(each -> each.getTextContent().strip())
        .findFirst()
        .orElse("");
  }

  private static Optional<Element> type(Definition definition) {
    return Xml.descendants(definition.root(), "os", "type").stream().findFirst();
  }

  private void replaced(String item, String substitute) {
    omitted.add(
        new VmCloneChange(
            VmCloneChange.Kind.CHANGED,
            AllowList.printable(item),
            substitute + " instead, because this host no longer has it"));
  }

  private static void pointAt(DefinedDisk disk, Path layer) {
    if (disk.served().isPresent()) {
      disk.giveBack(layer);
    } else if (disk.file().isEmpty()) {
      Xml.remove(disk.element(), "source");
    }
    Xml.remove(disk.element(), "mirror");
    disk.pointAt(layer);
  }

  /// The disk of the domain that has the same data. An untrusted definition must not make a file
  /// writable that the domain only reads.
  Optional<DefinedDisk> withSourceOf(DefinedDisk disk) {
    boolean anyAccess =
        snapshot.trust().skipsAllowList() || snapshot.disks().containsKey(disk.device());
    return (present == null ? List.<DefinedDisk>of() : present.disks())
        .stream()
            .filter(own -> hasSameSource(own, disk))
            .filter(own -> anyAccess || own.writable() || !disk.writable())
            .findFirst();
  }

  static boolean hasSameSource(DefinedDisk one, DefinedDisk other) {
    if (one.file().isPresent()) {
      return other.isOneOf(List.of(one.file().get()));
    }
    if (one.served().isPresent()) {
      return one.served().map(ServedDisk::name).equals(other.served().map(ServedDisk::name));
    }
    return !address(one).isEmpty() && address(one).equals(address(other));
  }

  /// Identifies a disk that has no local file.
  private static List<Map<String, String>> address(DefinedDisk disk) {
    return Xml.children(disk.element(), "source").stream()
        .map(source -> DefinitionDiff.values(source, Set.of()))
        .toList();
  }

  /// Ejects a medium, or removes a disk, whose file is gone.
  ///
  /// @return true if it was
  boolean omitIfMissing(DefinedDisk disk) {
    Path file = disk.file().filter(Files::notExists).orElse(null);
    if (file == null) {
      return false;
    }
    omit(disk, AllowList.printable(file.toString()) + " is missing");
    return true;
  }

  /// Ejects a medium, or removes a disk.
  void omit(DefinedDisk disk, String reason) {
    if (disk.isRemovable()) {
      List.of("source", "backingStore").forEach(name -> Xml.remove(disk.element(), name));
      // As libvirt defines an empty drive.
      disk.element().setAttribute("type", "file");
    } else {
      disk.remove();
    }
    omitted.add(
        new VmCloneChange(
            VmCloneChange.Kind.DROPPED,
            AllowList.printable((disk.isRemovable() ? "medium in " : "disk ") + disk.device()),
            reason));
  }

  /// The domain keeps the file of its UEFI variables, whose path may have followed a rename.
  private void takeVariablesPath(Definition present) {
    for (Element own : Xml.descendants(present.root(), "os", "nvram")) {
      if (Xml.children(own).isEmpty()) {
        Xml.descendants(then.root(), "os", "nvram").stream()
            .filter(nvram -> Xml.children(nvram).isEmpty())
            .forEach(nvram -> nvram.setTextContent(own.getTextContent()));
      }
    }
    DefinedFiles.varstore(present.root())
        .ifPresent(own ->
            DefinedFiles.varstore(then.root())
                .ifPresent(varstore -> varstore.setAttribute("path", own.getAttribute("path"))));
  }

  /// The caller may change it before [#toVm].
  Definition definition() {
    return then;
  }

  /// What the snapshot had, and this host has lost.
  List<VmCloneChange> omitted() {
    return List.copyOf(omitted);
  }

  /// @param trusted see [NewVm#trusted]
  /// @param files see [NewVm#files]
  /// @param keepsVariablesPath a trusted definition's path for the UEFI variables is still its own
  NewVm toVm(boolean trusted, List<VmFile> files, boolean keepsVariablesPath) {
    Map<String, Path> layers = new HashMap<>();
    Map<String, String> sources = new HashMap<>();
    for (DefinedDisk disk : then.disks()) {
      Path layer = snapshot.disks().get(disk.device());
      if (layer != null) {
        layers.put(disk.device(), layer);
      }
      withSourceOf(disk)
          .or(() -> Optional.of(disk).filter(_ -> trusted && layer != null))
          .ifPresent(source -> sources.put(disk.device(), Xml.text(source.element())));
    }
    String text = then.xml() + passwordComments();
    return new NewVm(
            text,
            layers,
            files,
            trusted,
            true,
            text,
            List.of(),
            keepsVariablesPath ? List.of() : null)
        .withSources(sources, List.of())
        .addingWithheld(snapshot.trust() == Trust.FULL)
        .withNewGeneration();
  }

  /// An older snapshot does not record whether a display had a password. One that is unchanged
  /// since stays as it is.
  private String passwordComments() {
    return present != null
            && DisplayPasswords.withPassword(snapshot.text()).isEmpty()
            && Xml.descendants(then.root(), "devices", "graphics").stream()
                .allMatch(new PresentParts(present)::has)
        ? DisplayPasswords.comments(present)
        : "";
  }
}
