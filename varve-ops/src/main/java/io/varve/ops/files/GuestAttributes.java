// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.util.List;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;

/// What a copy with the guest's owners keeps of a file, besides its content and its time.
///
/// @param inode equal for the hard links of a file
/// @param extended by raw name, with the ACLs in the format of [PosixAcl]
record GuestAttributes(Inode inode, Access access, SortedMap<String, byte[]> extended) {
  private static final String CAPABILITIES = "security.capability";
  private static final int SET_ID = 06000;

  /// @param copy distinguishes the file systems in one tree
  record Inode(UUID copy, long device, long number) {}

  /// @param mode with the type of the file
  record Access(int mode, int uid, int gid) {}

  /// False for what a file system stores for itself, such as inline data or XFS's view of an ACL.
  static boolean isPortable(String name) {
    return List.of(PosixAcl.ACCESS, PosixAcl.DEFAULT).contains(name)
        || (name.matches("(?s)(user|trusted|security)\\..+")
            && !name.startsWith("trusted.SGI_ACL_"));
  }

  boolean isFolder() {
    return GuestFile.Kind.of(access.mode) == GuestFile.Kind.FOLDER;
  }

  int permissions() {
    return access.mode & 07777;
  }

  /// True for a program that would run with more rights than its caller has.
  boolean isPrivileged() {
    return !isFolder() && ((access.mode & SET_ID) != 0 || extended.containsKey(CAPABILITIES));
  }

  GuestAttributes withoutPrivileges() {
    SortedMap<String, byte[]> rest = new TreeMap<>(extended);
    rest.remove(CAPABILITIES);
    return new GuestAttributes(
        inode, new Access(access.mode & ~SET_ID, access.uid, access.gid), rest);
  }
}
