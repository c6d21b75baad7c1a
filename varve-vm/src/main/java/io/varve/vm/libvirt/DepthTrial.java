// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.image.BackingReference;
import io.varve.image.LayerFormat;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.stream.Stream;
import org.w3c.dom.Element;

/// Starts a transient domain without a guest on a deep backing chain, to find out whether libvirt
/// can parse QEMU's description of it. libvirt destroys the domain if this process dies.
///
/// @param like the domain whose emulator and machine type are known to work on this host
record DepthTrial(Domain like) {
  /// The error of json-c, whose default limit libvirt 10.8 to 11.10 did not raise.
  private static final String TOO_DEEP = "nesting too deep";

  /// Not `TMPDIR`, which QEMU's user may be unable to enter.
  private static final Path PARENT = Path.of("/tmp");

  private static final String DOMAIN =
      """
      <domain>
        <memory unit='MiB'>32</memory>
        <os/>
        <devices>
          <disk type='file' device='disk'>
            <driver name='qemu' type='qcow2'/><source/><target dev='vda' bus='virtio'/><readonly/>
          </disk>
        </devices>
      </domain>
      """;

  /// See [io.varve.engine.vm.StoredVm#startsWithLayers].
  boolean starts(int layers) throws VmException {
    try {
      Path folder = Files.createTempDirectory(PARENT, "varve-trial-");
      try (Closeable _ = () -> delete(folder)) {
        Files.setPosixFilePermissions(folder, PosixFilePermissions.fromString("rwxr-xr-x"));
        String xml = definition(folder.getFileName().toString(), createChain(folder, layers));
        try (LibvirtDomain trial = like.connection().startTransient(xml)) {
          trial.destroy();
        }
        return true;
      }
    } catch (IOException e) {
      if (String.valueOf(e.getMessage()).contains(TOO_DEEP)) {
        return false;
      }
      throw new VmException(
          "a temporary VM with %d layers did not start: %s".formatted(layers, e.getMessage()),
          "",
          e);
    }
  }

  /// Returns the top layer. AppArmor's `virt-aa-helper` reads the files by their suffix.
  private static Path createChain(Path folder, int layers) throws IOException {
    Qcow2CreateOptions options = Qcow2CreateOptions.ofSize(1 << 20).withClusterBits(12);
    Path file = folder;
    for (int i = 0; i < layers; i++) {
      file = folder.resolve(i + ".qcow2");
      try (FileStorage storage = FileStorage.create(file, LockMode.NONE)) {
        Qcow2Create.create(storage, options);
      }
      Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r--r--"));
      options = options.withBacking(new BackingReference(i + ".qcow2", LayerFormat.QCOW2.id()));
    }
    return file;
  }

  private String definition(String name, Path disk) throws LibvirtException {
    Definition trial = minimal(like, name);
    Xml.descendants(trial.root(), "devices", "disk", "source")
        .getFirst()
        .setAttribute("file", disk.toString());
    return trial.xml();
  }

  /// A domain without a guest, whose only disk has no source yet.
  static Definition minimal(Domain like, String name) throws LibvirtException {
    Element original = like.now().root();
    Definition trial = Definition.parse(DOMAIN);
    Element root = trial.root();
    root.setAttribute("type", original.getAttribute("type"));
    Xml.add(root, "name").setTextContent(name);
    Element os = Xml.child(root, "os").orElseThrow();
    Xml.descendants(original, "os", "type").forEach(type -> Xml.addCopy(os, type));
    // Otherwise older libvirt passes -no-acpi, which QEMU 9 removed. On Arm, ACPI needs UEFI.
    if (Xml.children(os).stream().anyMatch(type -> type.getAttribute("arch").equals("x86_64"))) {
      Xml.add(Xml.add(root, "features"), "acpi");
    }
    Element devices = Xml.child(root, "devices").orElseThrow();
    Xml.descendants(original, "devices", "emulator").forEach(each -> Xml.addCopy(devices, each));
    return trial;
  }

  private static void delete(Path folder) throws IOException {
    try (Stream<Path> files = Files.list(folder)) {
      for (Path file : files.toList()) {
        Files.delete(file);
      }
    }
    Files.delete(folder);
  }
}
