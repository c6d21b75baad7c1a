// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;

import io.varve.ffi.ExtendedAttributes;
import io.varve.ffi.SystemCallException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;

/// Gives a copy in a private directory the guest's owners, modes, ACLs, extended attributes and
/// hard links. Needs root. Use an instance once.
final class OwnerRestore {
  private final Map<GuestAttributes.Inode, Path> inodes = new HashMap<>();

  /// Guest paths by what failed. A host that refuses an SELinux label does so for every file.
  private final Map<String, List<String>> failures = new LinkedHashMap<>();

  /// @param path of the copy in the guest
  /// @return the messages of the failures
  List<String> apply(GuestFiles.Copy copy, String path) {
    copy.attributes()
        .forEach((relative, attributes) -> {
          String name = GuestTree.shown(path + GuestFile.readable(relative));
          try {
            apply(RawPaths.below(copy.file(), relative), name, attributes);
          } catch (IOException e) {
            fail("the owner, mode or hard link (%s)".formatted(MountedFiles.reason(e)), name);
          }
        });
    return failures.entrySet().stream()
        .map(each ->
            "cannot set %s of %s; a download as a tar archive keeps it"
                .formatted(each.getKey(), GuestFiles.some(each.getValue())))
        .toList();
  }

  private void apply(Path file, String name, GuestAttributes attributes) throws IOException {
    Path first = attributes.isFolder() ? null : inodes.putIfAbsent(attributes.inode(), file);
    if (first != null) {
      link(file, first);
      return;
    }
    Files.setAttribute(file, "unix:uid", attributes.access().uid(), NOFOLLOW_LINKS);
    Files.setAttribute(file, "unix:gid", attributes.access().gid(), NOFOLLOW_LINKS);
    int mode = attributes.permissions();
    for (var each : attributes.extended().entrySet()) {
      try {
        ExtendedAttributes.set(
            RawPaths.bytes(RawPaths.text(file)), RawPaths.bytes(each.getKey()), each.getValue());
      } catch (SystemCallException e) {
        fail(
            "the attribute %s (%s)".formatted(GuestFile.readable(each.getKey()), e.reason()), name);
        if (each.getKey().equals(PosixAcl.ACCESS)) {
          mode = new PosixAcl(each.getValue()).narrow(mode);
        }
      }
    }
    if (!Files.isSymbolicLink(file)) {
      Files.setAttribute(file, "unix:mode", mode);
    }
  }

  /// Keeps the separate copy if the link cannot be created.
  private static void link(Path file, Path first) throws IOException {
    Path parent = Objects.requireNonNull(file.getParent());
    FileTime modified = Files.getLastModifiedTime(parent);
    Path link = Files.createLink(parent.resolve("." + UUID.randomUUID()), first);
    Files.move(link, file, StandardCopyOption.ATOMIC_MOVE);
    Files.setLastModifiedTime(parent, modified);
  }

  private void fail(String what, String name) {
    failures.computeIfAbsent(what, _ -> new ArrayList<>()).add(name);
  }
}
