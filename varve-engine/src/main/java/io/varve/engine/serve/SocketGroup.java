// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import io.varve.engine.file.AtomicFile;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.GroupPrincipal;
import java.nio.file.attribute.PosixFileAttributeView;
import java.nio.file.attribute.PosixFilePermissions;
import org.jspecify.annotations.Nullable;

/// The group that may connect to the disks of a home's server, unless `varve serve --group` names
/// another one.
public record SocketGroup(Path home) {
  private Path file() {
    return home.resolve("serve-group");
  }

  /// Null if none is recorded.
  public @Nullable String read() throws IOException {
    try {
      String group = Files.readString(file()).strip();
      return group.isEmpty() ? null : group;
    } catch (NoSuchFileException _) {
      return null;
    }
  }

  public void write(String group) throws IOException {
    AtomicFile.of(file()).write(group + "\n");
  }

  /// Grants access to a socket for its owner and this group.
  ///
  /// @param group null for the owner alone
  public static void apply(Path socket, @Nullable String group) throws IOException {
    if (group != null) {
      GroupPrincipal members =
          socket.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByGroupName(group);
      Files.getFileAttributeView(socket, PosixFileAttributeView.class).setGroup(members);
    }
    Files.setPosixFilePermissions(
        socket, PosixFilePermissions.fromString(group == null ? "rw-------" : "rw-rw----"));
  }
}
