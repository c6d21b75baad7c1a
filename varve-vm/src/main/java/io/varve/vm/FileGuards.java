// SPDX-License-Identifier: Apache-2.0
package io.varve.vm;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// What may keep the process of a VM from a file: owners of folders, AppArmor, SELinux.
///
/// @param user the number of the user that it runs as; -1 where that is not known
/// @param appArmor the profile that it runs in; empty for none
/// @param seLinux its label; empty for none
public record FileGuards(int user, String appArmor, String seLinux) {
  /// Of a process that nobody can look at.
  public static final FileGuards UNKNOWN = new FileGuards(-1, "", "");

  /// Profiles of libvirt end with the UUID of their domain.
  private static final String LIBVIRT = "libvirt-";

  /// As AppArmor tells it. A profile in another mode refuses nothing.
  private static final Pattern PROFILE = Pattern.compile("(.+) \\(enforce\\)");

  private static final Pattern LABEL = Pattern.compile("[^: ]+:[^: ]+:([^: ]+)(:.*)?");

  /// Those of a process, as far as this user may look at it.
  ///
  /// @param process its folder in `/proc`
  public static FileGuards of(Path process) {
    int user = -1;
    String label = "";
    try {
      user = (int) Files.getAttribute(process, "unix:uid");
      byte[] bytes = Files.readAllBytes(process.resolve("attr/current"));
      label = new String(bytes, StandardCharsets.UTF_8).replace("\0", "").strip();
    } catch (IOException | UnsupportedOperationException _) {
      // A kernel without such guards has no label.
    }
    Matcher profile = PROFILE.matcher(label);
    Matcher type = LABEL.matcher(label);
    return new FileGuards(
        user,
        profile.matches() ? profile.group(1) : "",
        type.matches() && !type.group(1).startsWith("unconfined") ? label : "");
  }

  /// What helps where the process was refused a file in this folder.
  public String cure(Path folder) {
    Path real = real(folder);
    List<String> cures = new ArrayList<>();
    closedFolder(real).ifPresent(cures::add);
    if (!appArmor.isEmpty()) {
      cures.add(appArmor(real));
    }
    if (!seLinux.isEmpty()) {
      cures.add(seLinux(real));
    }
    return cures.isEmpty()
        ? "Let %s read and write the files in %s."
            .formatted(user < 0 ? "the user that QEMU runs as" : "user " + user, real)
        : String.join(" ", cures);
  }

  /// The guards look at paths without links.
  private static Path real(Path folder) {
    try {
      return folder.toRealPath();
    } catch (IOException _) {
      return folder;
    }
  }

  private Optional<String> closedFolder(Path folder) {
    for (Path each = folder; each != null; each = each.getParent()) {
      if (isClosed(each)) {
        return Optional.of(
            "The directory %s is not accessible to user %d, which QEMU runs as: chmod o+x '%s'."
                .formatted(each, user, each));
      }
    }
    return Optional.empty();
  }

  private boolean isClosed(Path folder) {
    try {
      return user > 0
          && !Files.getAttribute(folder, "unix:uid").equals(user)
          && !Files.getPosixFilePermissions(folder).contains(PosixFilePermission.OTHERS_EXECUTE);
    } catch (IOException | UnsupportedOperationException _) {
      return false;
    }
  }

  private String appArmor(Path folder) {
    String where =
        appArmor.startsWith(LIBVIRT)
            ? "/etc/apparmor.d/local/abstractions/libvirt-qemu, or where that is missing to a file"
                + " in /etc/apparmor.d/abstractions/libvirt-qemu.d,"
            : "its file in /etc/apparmor.d, load that with apparmor_parser -r,";
    return "AppArmor's profile %s may refuse it: add the line '\"%s/**\" rwk,' to %s and try again."
        .formatted(appArmor, folder, where);
  }

  private String seLinux(Path folder) {
    return """
    SELinux may refuse it to %s: semanage fcontext -a -t virt_image_t '%s(/.*)?' && restorecon \
    -R '%s'; on NFS: setsebool -P virt_use_nfs on.\
    """
        .formatted(seLinux, folder, folder);
  }
}
