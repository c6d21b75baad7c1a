// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.attribute.PosixFilePermission.OWNER_WRITE;

import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Removes the rules for former layers from the AppArmor profile of a running domain.
///
/// libvirt appends a rule for every file of a snapshot or block copy, and regenerates the profile
/// from the live definition only when it releases a file. In libvirt 9.0 that fails at the end of a
/// block copy, so the profile grows until it no longer compiles.
///
/// No API regenerates it directly. This class requests a block copy into a slice of a new file,
/// which libvirt does not support. Within that one call, libvirt creates an empty target, grants
/// access to it, rejects the slice, releases the target and deletes it. QEMU never sees the target
/// and no job starts, so a client that is killed leaves nothing behind.
///
/// The new profile has every file that the definition names, even if it was deleted. The kernel
/// does not revoke access through descriptors that QEMU has already used.
///
/// @param rules the part of the profile that libvirt generates
record AppArmorProfile(Domain domain, Path rules) {
  private static final Path DIRECTORY = Path.of("/etc/apparmor.d/libvirt");
  private static final String RETRY = "The next refresh of its backing chain tries again.";
  private static final String SEE_LOG = "See libvirt's log (journalctl -u libvirtd -u virtqemud).";

  /// Returns the generated rules of a live definition, if libvirt maintains a profile for it.
  static Optional<Path> rulesOf(Definition live) {
    return Xml.children(live.root(), "seclabel").stream()
        .filter(label -> label.getAttribute("model").equals("apparmor"))
        .filter(label -> label.getAttribute("relabel").equals("yes"))
        .flatMap(label -> Xml.child(label, "imagelabel").stream())
        .map(name -> DIRECTORY.resolve(name.getTextContent() + ".files"))
        .findFirst();
  }

  /// @throws VmException if another client may need the present rules, or libvirt kept them
  void regenerate() throws VmException, LibvirtException {
    List<DefinedDisk> disks = domain.now().disks();
    requireNoJob(disks);
    requireNoTemporaryOverlay(disks);
    String target = "varve-apparmor-" + UUID.randomUUID();
    requestRejectedCopy(disks, target);
    // libvirt only logs a failure to release the target.
    if (read()
        .filter(text -> !text.contains(target) && !allowsBackingWrites(text, disks))
        .isEmpty()) {
      throw failure("libvirt did not regenerate " + rules, SEE_LOG, null);
    }
  }

  /// Appended rules always allow writing. Regenerated ones do so only for the top of a chain.
  private static boolean allowsBackingWrites(String rules, List<DefinedDisk> disks) {
    return disks.stream()
        .flatMap(disk -> disk.chain().stream().skip(1))
        .anyMatch(file -> rules.contains("\"" + file + "\" rwk,"));
  }

  /// The files of a job, such as a backup's scratch file, would lose their rules.
  private void requireNoJob(List<DefinedDisk> disks) throws VmException, LibvirtException {
    if (domain.calls().hasJob()) {
      throw failure("a backup or another libvirt job is running", RETRY, null);
    }
    for (DefinedDisk disk : disks) {
      if (Xml.child(disk.element(), "mirror").isPresent()
          || domain.calls().blockJob(disk.device()).total() > 0) {
        throw failure(disk.device() + " has a block job", RETRY, null);
      }
    }
  }

  /// Some backup tools add an overlay, copy its backing file, and commit the overlay. The new
  /// profile would deny that commit. Varve's own backing files are read-only.
  private void requireNoTemporaryOverlay(List<DefinedDisk> disks) throws VmException {
    String present = read().orElse("");
    for (DefinedDisk disk : disks) {
      List<Path> chain = disk.chain();
      if (chain.size() > 1 && acceptsCommit(chain.get(1), present)) {
        throw failure(
            "another tool may still commit %s into %s".formatted(disk.device(), chain.get(1)),
            "If none will, make that file read-only (chmod a-w). " + RETRY,
            null);
      }
    }
  }

  private boolean acceptsCommit(Path file, String present) throws VmException {
    try {
      return Files.getPosixFilePermissions(file).contains(OWNER_WRITE)
          && Files.isRegularFile(file)
          && !present.contains("deny \"" + file.toRealPath() + "\" w,");
    } catch (NoSuchFileException _) {
      // It was merged and deleted.
      return false;
    } catch (IOException e) {
      throw failure("cannot examine " + file, "Run Varve as a user who can reach it.", e);
    }
  }

  private void requestRejectedCopy(List<DefinedDisk> disks, String target)
      throws VmException, LibvirtException {
    String device =
        disks.stream()
            .filter(AppArmorProfile::supportsCopy)
            .findFirst()
            .orElseThrow(() -> failure("none of its disks supports a block copy", "", null))
            .device();
    String xml =
        """
        <disk type='file'><driver type='qcow2'/><source file='/tmp/%s'>
        <slices><slice type='storage' offset='0' size='512'/></slices></source></disk>
        """
            .formatted(target);
    try {
      domain.calls().blockCopyToNewFile(device, xml);
    } catch (LibvirtException e) {
      String message = String.valueOf(e.getMessage());
      // The type of the slice appears in translated messages too.
      if (e.code() == LibvirtException.OPERATION_UNSUPPORTED && message.contains("storage")) {
        return;
      }
      throw failure(message, SEE_LOG, e);
    }
    domain.calls().endBlockJob(device, false);
    throw failure("libvirt accepted an invalid copy", "Delete /tmp/" + target + ".", null);
  }

  private static boolean supportsCopy(DefinedDisk disk) {
    return disk.file().isPresent()
        && disk.writable()
        && disk.element().getAttribute("device").equals("disk")
        && Xml.child(disk.element(), "shareable").isEmpty()
        && Xml.child(disk.element(), "transient").isEmpty();
  }

  /// Empty if the file is missing: libvirt deletes rules that do not compile.
  private Optional<String> read() throws VmException {
    try {
      return Optional.of(new String(Files.readAllBytes(rules), UTF_8));
    } catch (NoSuchFileException _) {
      return Optional.empty();
    } catch (IOException e) {
      throw failure("cannot read " + rules, "Run Varve as a user who can read it.", e);
    }
  }

  private VmException failure(String reason, String fix, @Nullable Throwable cause) {
    return new VmException(
        "cannot remove old rules from the AppArmor profile of '%s': %s"
            .formatted(domain.name(), reason),
        fix,
        cause);
  }
}
