// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.ops.files.PartitionTable.Partition;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// The persistent names of a volume, such as `UUID=…` and `LABEL=…`.
final class DeviceNames {
  private static final Pattern TAG =
      Pattern.compile(
          "(?:/dev/disk/by-)?((?:part)?(?:uuid|label))[=/]\"?(.*?)\"?", Pattern.CASE_INSENSITIVE);

  private DeviceNames() {}

  /// Gives the different spellings of a name one form.
  static String normalize(String device) {
    Matcher tag = TAG.matcher(device);
    if (!tag.matches()) {
      return device;
    }
    String kind = tag.group(1).toUpperCase(Locale.ROOT);
    String value = tag.group(2);
    return kind
        + "="
        + (kind.endsWith("UUID") ? value.replace("-", "").toLowerCase(Locale.ROOT) : value);
  }

  /// @param name `VG/LV`
  static Set<String> ofLogicalVolume(String name, String uuid, String label) {
    return Set.of(
        "/dev/" + name,
        "/dev/mapper/" + name.replace("-", "--").replace('/', '-'),
        normalize("UUID=" + uuid),
        "LABEL=" + label);
  }

  /// Reads the superblock and the entry in the partition table.
  static Set<String> of(GuestDisks.Disk disk, Partition partition) throws IOException {
    DiskReader reader = disk.reader();
    ByteBuffer start = reader.read(partition.start(), 68 << 10);
    Set<String> names =
        new HashSet<>(
            switch (partition.content()) {
              case EXT -> List.of(uuid(start, 1128), label(start, 1144, 16));
              case XFS -> List.of(uuid(start, 32), label(start, 108, 12));
              case BTRFS -> List.of(uuid(start, 65568), label(start, 65835, 256));
              case FAT -> List.of("UUID=%08x".formatted(start.getInt(39)), label(start, 43, 11));
              case FAT32 -> List.of("UUID=%08x".formatted(start.getInt(67)), label(start, 71, 11));
              case NTFS -> List.of("UUID=%016x".formatted(start.getLong(72)));
              default -> List.<String>of();
            });
    ByteBuffer entry = disk.table().gptEntry(reader, partition);
    if (entry == null) {
      names.add("PARTUUID=%08x%02x".formatted(reader.read(440, 4).getInt(), partition.slot()));
    } else {
      // Only the first three fields of a GUID are little-endian.
      names.add(
          "PARTUUID=%08x%04x%04x%016x"
              .formatted(
                  entry.getInt(16),
                  entry.getShort(20),
                  entry.getShort(22),
                  Long.reverseBytes(entry.getLong(24))));
      names.add("PARTLABEL=" + text(entry.slice(56, 72), StandardCharsets.UTF_16LE));
    }
    return names;
  }

  private static String uuid(ByteBuffer bytes, int at) {
    return "UUID=%016x%016x"
        .formatted(Long.reverseBytes(bytes.getLong(at)), Long.reverseBytes(bytes.getLong(at + 8)));
  }

  private static String label(ByteBuffer bytes, int at, int length) {
    return "LABEL=" + text(bytes.slice(at, length), StandardCharsets.UTF_8);
  }

  private static String text(ByteBuffer bytes, Charset charset) {
    return charset.decode(bytes).toString().split("\0", -1)[0].stripTrailing();
  }
}
