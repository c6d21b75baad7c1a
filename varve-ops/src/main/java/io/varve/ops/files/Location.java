// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.UnaryOperator;

/// A path within one volume.
///
/// @param path without links or a trailing slash; empty for the top directory
record Location(Volume volume, VolumeOpener.Opened opened, String path) {
  private static final int MAX_TEXT = 256 << 10;

  Location resolve(String below) {
    return new Location(volume, opened, path + below);
  }

  GuestFile find() throws IOException {
    return opened.files().find(GuestTree.shown(path));
  }

  List<GuestFile> list() throws IOException {
    return opened.files().list(GuestTree.shown(path));
  }

  boolean isEmpty() throws IOException {
    return opened.files().isEmpty(GuestTree.shown(path));
  }

  /// @param guestPath replaces this path in the result's messages
  GuestFiles.Copy copy(String guestPath, Path staging, boolean owners) throws IOException {
    GuestFiles.Copy copy =
        opened
            .files()
            .copy(GuestTree.shown(path), Files.createTempDirectory(staging, null), owners);
    UnaryOperator<String> translate =
        text ->
            text.startsWith(path + "/") || text.startsWith(path + ":")
                ? guestPath + text.substring(path.length())
                : text;
    return new GuestFiles.Copy(
        copy.file(),
        copy.leftOut().stream().map(translate).toList(),
        copy.failures().stream().map(translate).toList(),
        copy.attributes());
  }

  /// The content of a small file, or the target of a link.
  String text() throws IOException {
    GuestFile file = find();
    if (file.isFolder() || !file.hasContent() || file.size() > MAX_TEXT) {
      throw new IOException(path + " is not a small regular file");
    }
    try (Workspace space = new Workspace()) {
      GuestFiles.Copy copy = copy(path, space.directory(), false);
      if (!copy.failures().isEmpty()) {
        throw new IOException(String.join("; ", copy.failures()));
      }
      return Files.isSymbolicLink(copy.file())
          ? Files.readSymbolicLink(copy.file()).toString()
          : new String(Files.readAllBytes(copy.file()), StandardCharsets.UTF_8);
    }
  }
}
