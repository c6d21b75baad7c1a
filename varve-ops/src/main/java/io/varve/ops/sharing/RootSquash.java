// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.sharing;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import java.util.Optional;

/// Detects an NFS export that maps root to another user. Neither Varve nor libvirt can give a layer
/// to QEMU's user there.
public final class RootSquash {
  private static final int ROOT = 0;

  private RootSquash() {}

  /// Refuses a directory for a shared pool. It need not exist yet.
  static void refuse(Path folder) {
    Path existing = folder.toAbsolutePath();
    while (!Files.exists(existing)) {
      existing = Objects.requireNonNull(existing.getParent());
    }
    check(existing)
        .ifPresent(problem -> {
          throw new ApiException(
              Problem.of(409, "not-allowed-here", problem, "To use it anyway, add --trust-store."));
        });
  }

  /// A warning if this process runs as root, and the folder is on such an export.
  public static Optional<String> check(Path folder) {
    try {
      return owner(Path.of("/proc/self")) == ROOT
              && Files.isDirectory(folder)
              && Files.getFileStore(folder).type().startsWith("nfs")
          ? probe(folder, ROOT)
          : Optional.empty();
    } catch (IOException e) {
      return Optional.of("%s was not checked for root_squash: %s".formatted(folder, e));
    }
  }

  /// The server does not announce the option, but it shows in the owner of a new file.
  static Optional<String> probe(Path folder, int user) throws IOException {
    Path file;
    try {
      file = Files.createTempFile(folder, ".varve-probe", "");
    } catch (AccessDeniedException _) {
      return Optional.of(describe(folder, "root cannot create files there"));
    }
    try {
      int owner = owner(file);
      return owner == user
          ? Optional.empty()
          : Optional.of(
              describe(
                  folder,
                  "new files belong to user %s, and cannot be given to QEMU's user"
                      .formatted(Integer.toUnsignedString(owner))));
    } finally {
      Files.delete(file);
    }
  }

  private static String describe(Path folder, String effect) {
    return ("%s is exported with root_squash: %s. Put 'DIRECTORY HOSTS(rw,sync,no_root_squash)' in"
            + " the server's /etc/exports, and run 'exportfs -r' there")
        .formatted(folder, effect);
  }

  private static int owner(Path file) throws IOException {
    return (int) Files.getAttribute(file, "unix:uid");
  }
}
