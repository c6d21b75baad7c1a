// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.ops.files.PartitionTable.Partition;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/// A line of a guest's `/etc/fstab`.
record FstabEntry(String device, String point, String type, List<String> options) {
  private static final Pattern ESCAPE = Pattern.compile("\\\\(0[1-7][0-7]|1[0-7][0-7])");
  private static final Pattern KERNEL_NAME =
      Pattern.compile("(/dev/(?:[hsv]|xv)d[a-z]+|/dev/nvme\\d+n\\d+p)(\\d{0,4})");
  private static final Set<String> IN_MEMORY =
      Set.of(
          "tmpfs",
          "ramfs",
          "proc",
          "sysfs",
          "devpts",
          "devtmpfs",
          "debugfs",
          "hugetlbfs",
          "cgroup",
          "cgroup2");

  /// Leaves out swap, and the malformed lines that the guest ignores too.
  static List<FstabEntry> parse(String text) {
    List<FstabEntry> entries = new ArrayList<>();
    for (String line : text.lines().map(String::strip).toList()) {
      List<String> fields = Stream.of(line.split("\\s+")).map(FstabEntry::unescape).toList();
      String type = fields.size() > 2 ? fields.get(2) : "auto";
      if (!line.startsWith("#")
          && line.indexOf(0) < 0
          && fields.size() > 1
          && fields.get(1).startsWith("/")
          && !type.equals("swap")) {
        entries.add(
            new FstabEntry(
                fields.get(0),
                fields.get(1),
                type,
                fields.size() > 3 ? List.of(fields.get(3).split(",")) : List.of()));
      }
    }
    return entries;
  }

  private static String unescape(String field) {
    return ESCAPE
        .matcher(field)
        .replaceAll(code ->
            Matcher.quoteReplacement(Character.toString(Integer.parseInt(code.group(1), 8))));
  }

  Optional<String> option(String name) {
    return options.reversed().stream()
        .filter(each -> each.startsWith(name + "="))
        .map(each -> each.substring(name.length() + 1))
        .findFirst();
  }

  boolean isBind() {
    return options.contains("bind") || options.contains("rbind");
  }

  /// True if a copy of a parent directory is complete without it.
  boolean isOptional() {
    return IN_MEMORY.contains(type) || isManual();
  }

  boolean isManual() {
    return options.contains("noauto") && !options.contains("x-systemd.automount");
  }

  /// False for a network share or a file system in memory.
  boolean isOnDevice() {
    return device.startsWith("/dev/") || device.contains("=");
  }

  boolean names(Volume volume) {
    return volume.names().contains(DeviceNames.normalize(device));
  }

  /// For a name such as `/dev/vda2`: the disk's name, if the volume has that partition number.
  Optional<String> kernelDisk(Volume volume) {
    Matcher name = KERNEL_NAME.matcher(device);
    Partition partition = volume.partition();
    return name.matches()
            && partition != null
            && partition.slot() == Integer.parseInt("0" + name.group(2))
        ? Optional.of(name.group(1))
        : Optional.empty();
  }
}
