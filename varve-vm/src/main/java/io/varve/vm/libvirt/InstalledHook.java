// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.StartHazard;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtConnection;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.util.Optional;

/// Checks that libvirt has Varve's hook, which refuses to start a domain on a frozen layer.
final class InstalledHook {
  /// A line of the script. Hooks of earlier releases lack it.
  private static final String MARKER = "# varve-hook: ends-reads";

  private InstalledHook() {}

  static Optional<StartHazard> check(LibvirtConnection connection) throws LibvirtException {
    Optional<StartHazard> hazard = inspect(file());
    return hazard.isPresent() && isPrivileged(connection) ? hazard : Optional.empty();
  }

  /// True if the daemon has any version of the hook.
  static boolean exists(String uri) throws VmException {
    try {
      return Files.isExecutable(Path.of(DaemonProcess.folder(uri) + "/root" + file()));
    } catch (IOException e) {
      throw new VmException("cannot check the libvirt hook: " + e.getMessage(), "", e);
    }
  }

  /// True if the daemon has this release's hook.
  static boolean isCurrent(String uri) throws VmException {
    try {
      return inspect(Path.of(DaemonProcess.folder(uri) + "/root" + file())).isEmpty();
    } catch (IOException e) {
      throw new VmException("cannot check the libvirt hook: " + e.getMessage(), "", e);
    }
  }

  private static Path file() {
    return Path.of(System.getProperty("varve.libvirt.hooks", "/etc/libvirt/hooks"), "qemu.d/varve")
        .toAbsolutePath();
  }

  private static Optional<StartHazard> inspect(Path hook) {
    try {
      if (!Files.readAllLines(hook, StandardCharsets.ISO_8859_1).contains(MARKER)) {
        return Optional.of(hazard(hook, "is outdated"));
      }
      return Files.getPosixFilePermissions(hook).contains(PosixFilePermission.OWNER_EXECUTE)
          ? Optional.empty()
          : Optional.of(hazard(hook, "is not executable"));
    } catch (NoSuchFileException _) {
      return Optional.of(hazard(hook, "is missing"));
    } catch (IOException e) {
      return Optional.of(
          new StartHazard("cannot check the libvirt hook: " + e, "Run varve doctor as root."));
    }
  }

  private static StartHazard hazard(Path hook, String state) {
    // The launcher passes the path of the copy that comes with the program.
    String original = System.getProperty("varve.hook", "share/libvirt-hook/varve");
    return new StartHazard(
        "the libvirt hook %s %s, so a VM could start on a frozen layer or with outdated memory, or fail to start while it is backed up"
            .formatted(hook, state),
        "Install it, and then reload libvirtd or virtqemud: install -D %s %s"
            .formatted(ShellWord.of(original), ShellWord.of(hook.toString())));
  }

  /// Only a daemon that runs as root has the DAC security driver. The QEMU of any other daemon
  /// cannot write to a read-only file, and its user cannot install a hook.
  private static boolean isPrivileged(LibvirtConnection connection) throws LibvirtException {
    var capabilities = Xml.parse(connection.capabilities()).getDocumentElement();
    return Xml.descendants(capabilities, "host", "secmodel", "model").stream()
        .anyMatch(model -> model.getTextContent().equals("dac"));
  }
}
