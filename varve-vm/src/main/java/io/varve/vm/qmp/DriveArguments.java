// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.regex.Pattern;

/// Finds the options of a disk's nodes in QEMU's command line, in `-drive`, `-hda` or `-blockdev`.
final class DriveArguments {
  /// Options that a new node does not need. They name the node or its children, only affect how it
  /// is opened, are reported by QEMU, or belong to the block backend, which stays in place.
  private static final Pattern NOT_CARRIED =
      Pattern.compile(
          "|driver|format|node-name|filename|(file|image|backing)(\\..*)?"
              + "|read-?only|auto-read-only|force-share|active|snapshot"
              + "|cache(\\..*)?|detect-zeroes"
              + "|id|if|index|bus|unit|media|[rw]error|group|(throttling\\.|bps|iops|stats-).*");

  private final List<Map<String, String>> drives = new ArrayList<>();
  private final Map<String, Map<String, String>> blockdevs = new HashMap<>();

  DriveArguments(QemuProcess process) throws VmException {
    for (String value : process.values("drive")) {
      Map<String, String> drive = QemuProcess.options(value);
      String prefix = "drive." + drive.get("id") + ".";
      for (String set : process.values("set")) {
        String[] parts = set.split("=", 2);
        if (set.startsWith(prefix) && parts.length == 2) {
          drive.put(parts[0].substring(prefix.length()), parts[1]);
        }
      }
      drives.add(drive);
    }
    for (String option : List.of("hda", "hdb", "hdc", "hdd")) {
      process.values(option).forEach(file -> drives.add(Map.of("file", file)));
    }
    for (String value : process.values("blockdev")) {
      Map<String, String> node = value.startsWith("{") ? json(value) : QemuProcess.options(value);
      blockdevs.put(node.getOrDefault("node-name", ""), node);
    }
  }

  /// QEMU also accepts single quotes.
  private static Map<String, String> json(String text) throws VmException {
    String standard = text.contains("\"") ? text : text.replace('\'', '"');
    byte[] bytes = standard.getBytes(StandardCharsets.UTF_8);
    return Answer.parse(bytes, 0, bytes.length).flat();
  }

  /// The options of each node of a stack, or empty if the command line does not define that stack.
  Optional<List<Map<String, String>>> of(List<BlockNode> stack) {
    Map<String, String> blockdev = blockdevs.get(stack.getFirst().name());
    if (blockdev != null) {
      return match(stack, blockdev);
    }
    for (Map<String, String> drive : drives) {
      Map<String, String> root = new HashMap<>(drive);
      // In -drive, `file` is a file name, and `aio` is meant for the file's node.
      rename(root, "file", "filename");
      rename(root, "aio", "file.".repeat(stack.size() - 1) + "aio");
      Optional<List<Map<String, String>>> found = match(stack, root);
      if (found.isPresent()) {
        return found;
      }
    }
    return Optional.empty();
  }

  private static void rename(Map<String, String> options, String from, String to) {
    String value = options.remove(from);
    if (value != null) {
      options.putIfAbsent(to, value);
    }
  }

  private Optional<List<Map<String, String>>> match(
      List<BlockNode> stack, Map<String, String> root) {
    List<Map<String, String>> found = new ArrayList<>();
    Map<String, String> options = root;
    String file = "";
    for (BlockNode node : stack) {
      if (!options.getOrDefault("node-name", "").equals(node.isNameless() ? "" : node.name())) {
        return Optional.empty();
      }
      file = options.getOrDefault("filename", file);
      Map<String, String> own = new TreeMap<>(options);
      own.keySet().removeIf(name -> NOT_CARRIED.matcher(name).matches());
      found.add(own);
      options = child(options, node.driver().equals("blkdebug") ? "image" : "file");
    }
    return file.equals(stack.getLast().file()) ? Optional.of(found) : Optional.empty();
  }

  private Map<String, String> child(Map<String, String> parent, String role) {
    if (parent.containsKey(role)) {
      return blockdevs.getOrDefault(parent.get(role), Map.of());
    }
    // QEMU's default for a child that is defined inline; a node defined by itself ignores discards.
    Map<String, String> child = new HashMap<>(Map.of("discard", "unmap"));
    parent.forEach((name, value) -> {
      if (name.startsWith(role + ".")) {
        child.put(name.substring(role.length() + 1), value);
      }
    });
    return child;
  }
}
