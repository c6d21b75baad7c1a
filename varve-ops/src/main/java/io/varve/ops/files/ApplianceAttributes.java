// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.util.Base64;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;

/// Reads the [GuestAttributes] of files on a volume that an [Appliance] has mounted. Its FUSE mount
/// cannot supply them: that has no inode numbers, and Linux hides its ACLs in a user namespace such
/// as the [MountHelper]'s.
///
/// @param point the volume's mount point in the appliance
record ApplianceAttributes(Appliance appliance, String point) {
  /// Starts or finds the appliance when it is first needed.
  interface Source {
    ApplianceAttributes open() throws IOException;
  }

  /// @param path raw, within the volume
  /// @param copy see [GuestAttributes.Inode]
  GuestAttributes read(String path, UUID copy) throws IOException {
    String file = quoted(point + path);
    Map<String, Long> stat = new HashMap<>();
    for (String line : appliance.require("lstatns " + file, "lstat")) {
      String[] field = line.strip().split(": ", 2);
      if (field.length == 2 && field[1].matches("-?\\d{1,19}")) {
        stat.put(field[0], Long.parseLong(field[1]));
      }
    }
    SortedMap<String, byte[]> extended = new TreeMap<>();
    // The listing's form of a value is ambiguous.
    for (String line : appliance.require("lgetxattrs " + file, "listxattr")) {
      String name = GuestFile.raw(line.replaceFirst("^  attrname: ", ""));
      if (line.startsWith("  attrname: ") && GuestAttributes.isPortable(name)) {
        List<String> value =
            appliance.require("lgetxattr %s %s | base64".formatted(file, quoted(name)), name);
        extended.put(name, decode(value));
      }
    }
    return new GuestAttributes(
        new GuestAttributes.Inode(copy, field(stat, "st_dev"), field(stat, "st_ino")),
        new GuestAttributes.Access(
            (int) field(stat, "st_mode"), (int) field(stat, "st_uid"), (int) field(stat, "st_gid")),
        extended);
  }

  private static byte[] decode(List<String> lines) throws IOException {
    try {
      return Base64.getDecoder().decode(String.join("", lines));
    } catch (IllegalArgumentException e) {
      throw new IOException("guestfish: " + String.join(" ", lines), e);
    }
  }

  private static long field(Map<String, Long> stat, String name) throws IOException {
    Long value = stat.get(name);
    if (value == null) {
      throw new IOException("guestfish reports no " + name);
    }
    return value;
  }

  /// Escapes every byte, so that no name can end the argument.
  private static String quoted(String raw) {
    return "\"\\x" + HexFormat.ofDelimiter("\\x").formatHex(RawPaths.bytes(raw)) + "\"";
  }
}
