// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/// A POSIX ACL, from the extended attribute that Linux shows for it.
final class PosixAcl {
  static final String ACCESS = "system.posix_acl_access";
  static final String DEFAULT = "system.posix_acl_default";

  private static final int OWNER = 1;
  private static final int USER = 2;
  private static final int OWNING_GROUP = 4;
  private static final int GROUP = 8;
  private static final int MASK = 16;

  private record Entry(int tag, int permissions, int id) {
    String text() {
      String kind =
          switch (tag) {
            case OWNER, USER -> "user";
            case OWNING_GROUP, GROUP -> "group";
            case MASK -> "mask";
            default -> "other";
          };
      return "%s:%s:%s%s%s\n"
          .formatted(
              kind,
              tag == USER || tag == GROUP ? Integer.toUnsignedString(id) : "",
              (permissions & 4) != 0 ? "r" : "-",
              (permissions & 2) != 0 ? "w" : "-",
              (permissions & 1) != 0 ? "x" : "-");
    }
  }

  private final List<Entry> entries = new ArrayList<>();

  PosixAcl(byte[] attribute) {
    ByteBuffer bytes = ByteBuffer.wrap(attribute).order(ByteOrder.LITTLE_ENDIAN);
    // A version number precedes the entries.
    for (int at = 4; at + 8 <= attribute.length; at += 8) {
      entries.add(new Entry(bytes.getShort(at), bytes.getShort(at + 2), bytes.getInt(at + 4)));
    }
  }

  /// As `getfacl --numeric` prints it.
  String text() {
    return entries.stream().map(Entry::text).collect(Collectors.joining());
  }

  /// A mode that grants nobody more without this ACL than `mode` does with it. The group's bits of
  /// `mode` are the ACL's mask, and a named entry may deny what the others have.
  int narrow(int mode) {
    int mask = mode >> 3 & 7;
    int group = mask;
    int others = mode & 7;
    for (Entry entry : entries) {
      if (entry.tag == OWNING_GROUP || entry.tag == USER) {
        group &= entry.permissions;
      }
      if (entry.tag == USER || entry.tag == GROUP) {
        others &= entry.permissions & mask;
      }
    }
    return (mode & ~077) | group << 3 | others;
  }
}
