// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.cli.io.Partitions;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A partition with a file system that Varve can read.
///
/// @param number counts the partitions from 1
/// @param start its first byte on the disk
record GuestVolume(int number, long start, Type type) {
  enum Type {
    EXT("ext", 1080, "S\u00ef"),
    NTFS("NTFS", 3, "NTFS    ");

    private final String word;
    private final int offset;
    private final String magic;

    Type(String word, int offset, String magic) {
      this.word = word;
      this.offset = offset;
      this.magic = magic;
    }
  }

  /// Takes the partition that the user named, else the only one with ext, else the only one with
  /// NTFS.
  ///
  /// @throws UsageException if that leaves none or several
  static GuestVolume choose(Partitions.Reader disk, String snapshot, @Nullable Integer number)
      throws IOException {
    List<GuestVolume> all = all(disk);
    if (all.isEmpty()) {
      throw new UsageException(
          "no partition of %s has an ext or NTFS file system".formatted(snapshot),
          "attach it, and give the address to a program such as guestfish: varve attach "
              + snapshot);
    }
    List<GuestVolume> chosen =
        all.stream()
            .filter(each ->
                number == null ? all.size() == 1 || each.type == Type.EXT : each.number == number)
            .toList();
    if (chosen.size() != 1) {
      List<String> names =
          all.stream().map(each -> each.number + " (" + each.type.word + ")").toList();
      throw new UsageException(
          "the readable partitions are " + String.join(", ", names), "name one: --partition N");
    }
    return chosen.getFirst();
  }

  private static List<GuestVolume> all(Partitions.Reader disk) throws IOException {
    List<Long> starts = Partitions.starts(disk);
    List<GuestVolume> all = new ArrayList<>();
    for (int i = 0; i < starts.size(); i++) {
      for (Type type : Type.values()) {
        byte[] found = disk.read(starts.get(i) + type.offset, type.magic.length());
        if (new String(found, StandardCharsets.ISO_8859_1).equals(type.magic)) {
          all.add(new GuestVolume(i + 1, starts.get(i), type));
          break;
        }
      }
    }
    return all;
  }
}
