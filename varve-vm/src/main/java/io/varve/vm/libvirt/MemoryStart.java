// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtException;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.w3c.dom.Element;

/// Starts a domain from saved memory, on the files that its disks have now.
///
/// The domain gets its stored definition, so it is the same after its next start. libvirt compares
/// that with the definition in the memory image, and refuses a difference that a guest would see.
record MemoryStart(Domain domain, SavedMemory memory) {
  private static final String CURE =
      "If the definition has changed since the snapshot, revert with --resume, and without"
          + " --keep-definition.";

  /// Not `TMPDIR`, which the daemon may be unable to enter.
  static final Path TEMPORARY = Path.of("/tmp");

  void requireOff() throws VmException, LibvirtException {
    if (domain.state() != VmState.OFF) {
      throw new VmException(
          "'" + domain.name() + "' is running, so its memory cannot be replaced",
          "Shut it down and run 'varve vm revert' first.");
    }
  }

  void run(boolean paused) throws VmException, LibvirtException {
    requireOff();
    Definition next = complete(new StoredDefinition(domain).read());
    try {
      domain.connection().restore(memory.file(), next.xml(), paused);
    } catch (LibvirtException e) {
      if (domain.state() != VmState.OFF) {
        throw e;
      }
      throw new VmException(
          "libvirt cannot restore the memory of '%s': %s".formatted(domain.name(), e.getMessage()),
          CURE + " Without its memory the guest boots: virsh start.",
          e);
    }
  }

  /// Runs libvirt's comparison without a start. Its only call for that rewrites the image, so it
  /// gets a temporary one without memory. Returns a warning if libvirt cannot open that.
  List<String> check(Definition stored) throws VmException, LibvirtException {
    String next = complete(stored).xml();
    return compare(
        SavedImage.withoutMemory(memory, stored),
        next,
        CURE + " To boot from the snapshot instead, use --restart.");
  }

  /// @param image one without memory
  List<String> compare(byte[] image, String next, String cure) throws VmException {
    try {
      Path trial = Files.createTempFile(TEMPORARY, "varve-trial-", ".save");
      try (Closeable _ = () -> Files.delete(trial)) {
        Files.write(trial, image);
        shareWithDaemon(trial);
        domain.connection().defineSaveImage(trial, next);
      }
      return List.of();
    } catch (VmException e) {
      throw e;
    } catch (IOException e) {
      if (e instanceof LibvirtException refusal
          && refusal.code() != LibvirtException.SYSTEM_ERROR) {
        throw new VmException(
            "the saved memory does not fit the definition of '%s': %s"
                .formatted(domain.name(), e.getMessage()),
            cure,
            e);
      }
      return List.of(
          "the definition of '%s' could not be compared with its saved memory: %s"
              .formatted(domain.name(), e.getMessage()));
    }
  }

  /// The system daemon can open any file, and another one only those of its user.
  void shareWithDaemon(Path file) throws IOException {
    if (!StateFolders.of(domain.uri(), domain.connection()).equals(StateFolders.SYSTEM)) {
      Optional<QemuUser> user =
          QemuUser.of(domain.now(), domain.connection().capabilities(), domain.uri());
      if (user.isPresent()) {
        user.get().take(file);
      }
    }
  }

  /// Adds to a stored definition what libvirt decides at a boot or while the guest runs.
  Definition complete(Definition stored) throws VmException, LibvirtException {
    SavedImage.requireKnownEmulator(memory.file(), stored);
    Definition saved = Definition.parse(memory.definition());
    requireSameMedia(saved, stored);
    stored.takeProcessor(saved);
    for (String name : List.of("currentMemory", "genid")) {
      for (Element own : Xml.children(stored.root(), name)) {
        Xml.child(saved.root(), name).ifPresent(then -> own.setTextContent(then.getTextContent()));
      }
    }
    takeFirmware(saved.root(), stored.root());
    return stored;
  }

  /// libvirt does not compare sources, and the guest has cached blocks of its read-only drives too.
  /// A drive that is empty now returns errors, and no wrong data.
  private void requireSameMedia(Definition saved, Definition stored) throws VmException {
    for (DefinedDisk disk : stored.disks()) {
      Optional<String> then = saved.disk(disk.device()).flatMap(MemoryStart::medium);
      Optional<String> now = medium(disk);
      if (!disk.writable()
          && !memory.devices().contains(disk.device())
          && then.isPresent()
          && now.isPresent()
          && !then.equals(now)) {
        throw new VmException(
            "drive %s of '%s' has %s, and had %s when its memory was saved"
                .formatted(
                    disk.device(), domain.name(), now.get(), AllowList.printable(then.get())),
            "Give it that source again with virsh edit, or boot from the snapshot with --restart.");
      }
    }
  }

  /// A storage volume is named as in the definition, because the saved one is not resolved.
  private static Optional<String> medium(DefinedDisk disk) {
    return disk.served()
        .map(ServedDisk::name)
        .or(() ->
            Xml.child(disk.element(), "source").stream()
                .flatMap(source ->
                    List.of("volume", "file", "dev", "name").stream().map(source::getAttribute))
                .filter(name -> !name.isEmpty())
                .findFirst());
  }

  /// Before 9.2, libvirt selects the firmware of `<os firmware='efi'>` at each boot, and not at a
  /// restore. The saved definition may come from a peer, so its path only selects an installed
  /// firmware, and the variables stay in the domain's own file.
  private void takeFirmware(Element saved, Element stored) throws VmException {
    Element os = Xml.child(stored, "os").orElse(null);
    String code = loader(saved);
    if (os == null
        || !os.getAttribute("firmware").equals("efi")
        || !loader(stored).isEmpty()
        || code.isEmpty()) {
      return;
    }
    FirmwareDescriptor firmware =
        FirmwareDescriptor.read(FirmwareDescriptor.FOLDERS).stream()
            .filter(each -> each.code().toString().equals(code))
            .findFirst()
            .orElseThrow(() ->
                new VmException(
                    "the memory of '%s' was saved with the firmware %s, which is not installed"
                        .formatted(domain.name(), AllowList.printable(code)),
                    "Install it, or boot from the snapshot with --restart."));
    Optional<Element> variables = Xml.child(os, "nvram");
    os.removeAttribute("firmware");
    Firmware.ELEMENTS.forEach(name -> Xml.remove(os, name));
    Firmware.use(firmware, os, stored);
    variables.ifPresent(own -> {
      Xml.remove(os, "nvram");
      os.appendChild(own);
    });
  }

  private static String loader(Element domain) {
    return Xml.descendants(domain, "os", "loader").stream()
        .map(loader -> loader.getTextContent().strip())
        .findFirst()
        .orElse("");
  }
}
