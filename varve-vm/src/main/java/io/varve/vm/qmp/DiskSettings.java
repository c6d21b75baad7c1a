// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.VmException;
import io.varve.vm.qmp.BlockNodes.Device;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The options of a disk's block nodes, which every node that replaces one of them must have too.
///
/// QEMU reports few of them. The rest come from its command line ([DriveArguments]), or else from
/// [OptionProbe]. Neither works once Varve has replaced the nodes, so it first stores the options
/// in the VM, as the text of an unused `authz-simple` object that lives as long as the process.
///
/// I/O limits, error policies and the write cache belong to the block backend, which stays.
///
/// @param path the device's QOM path
/// @param stack the options of each node, from the device down to the file
/// @param complete false if the nodes may have had further options
record DiskSettings(String device, String path, List<Map<String, String>> stack, boolean complete) {
  private static final String OBJECT = "varve-settings-";

  /// Filters whose behaviour is fully described by options that Varve can determine.
  private static final Set<String> REPEATABLE = Set.of("throttle", "copy-on-read");

  private static final Set<String> FOR_READING =
      Set.of(
          "driver",
          "cache.direct",
          "cache.no-flush",
          "cache-size",
          "l2-cache-size",
          "refcount-cache-size",
          "cache-clean-interval");

  /// @throws VmException if a new layer could not have the same settings
  static DiskSettings of(Monitor monitor, Device device) throws VmException {
    String name = device.disk().device();
    List<BlockNode> nodes = device.stack();
    BlockNode aboveFile = nodes.get(Math.max(0, nodes.size() - 2));
    if (!aboveFile.equals(device.top())) {
      throw new VmException(
          "disk %s has a '%s' filter below its image, which a new layer would lose"
              .formatted(name, aboveFile.driver()),
          "Shut the VM down first, or start it without that filter.");
    }
    Optional<List<Map<String, String>>> known = known(monitor, device);
    if (known.isEmpty() && device.top().reported().isEmpty()) {
      return of(monitor, BlockNodes.of(monitor).require(device.disk()));
    }
    List<Map<String, String>> stack = new ArrayList<>();
    for (int i = 0; i < nodes.size(); i++) {
      BlockNode node = nodes.get(i);
      Map<String, String> options =
          new TreeMap<>(
              known.isPresent() ? known.get().get(i) : new OptionProbe(monitor, node).options());
      options.putAll(node.reported());
      options.put("driver", node.driver());
      // Explicit, because the default depends on whether a node is defined inline.
      options.putIfAbsent("discard", "ignore");
      requireSupported(name, options);
      stack.add(options);
    }
    // Earlier versions stored no settings, and gave their nodes no options that a probe misses.
    DiskSettings settings =
        new DiskSettings(name, device.path(), stack, known.isPresent() || device.top().isOurs());
    // Fails now for an option that is unknown.
    settings.layer("", Path.of(""));
    return settings;
  }

  private static Optional<List<Map<String, String>>> known(Monitor monitor, Device device)
      throws VmException {
    if (device.top().isOurs() && device.fileNode().name().endsWith(BlockNode.FILE)) {
      return stored(monitor, device.disk().device(), device.path())
          .map(DiskSettings::stack)
          .filter(stack -> stack.size() == device.stack().size());
    }
    Optional<QemuProcess> process = monitor.process();
    return process.isEmpty()
        ? Optional.empty()
        : new DriveArguments(process.get()).of(device.stack());
  }

  private static void requireSupported(String device, Map<String, String> options)
      throws VmException {
    if (NodeOptions.isOn(options.remove("copy-on-read"))) {
      throw new VmException(
          "disk %s has copy-on-read=on, so QEMU would keep writing to its old layer"
              .formatted(device),
          "Shut the VM down first, or use a filter node instead of that option: -blockdev"
              + " driver=copy-on-read.");
    }
    if ("off".equals(options.get("locking"))) {
      throw new VmException(
          "disk %s has locking=off, so Varve could not tell which layer the VM writes to"
              .formatted(device),
          "Shut the VM down first, or start it without locking=off.");
    }
  }

  /// The settings that earlier versions kept in the node that stands in for a closed image.
  static DiskSettings ofPlaceholder(String device, String path, BlockNode placeholder) {
    Map<String, String> format = new TreeMap<>(placeholder.reported());
    format.putAll(Map.of("driver", "qcow2", "discard", "unmap"));
    Map<String, String> file = new TreeMap<>(format);
    file.remove("detect-zeroes");
    String name = placeholder.name();
    file.put(
        "aio", name.endsWith("-fn") ? "native" : name.endsWith("-fu") ? "io_uring" : "threads");
    return new DiskSettings(device, path, List.of(format, file), true);
  }

  static String objectOf(String path) {
    return OBJECT + UUID.nameUUIDFromBytes(path.getBytes(StandardCharsets.UTF_8));
  }

  private static boolean isStored(Monitor monitor, String path) throws VmException {
    return monitor.ask("qom-list", "path", "/objects").parts("return").stream()
        .anyMatch(object -> object.textOrNone("name").equals(objectOf(path)));
  }

  static Optional<DiskSettings> stored(Monitor monitor, String device, String path)
      throws VmException {
    if (!isStored(monitor, path)) {
      return Optional.empty();
    }
    byte[] json =
        monitor
            .ask("qom-get", "path", "/objects/" + objectOf(path), "property", "identity")
            .text("return")
            .getBytes(StandardCharsets.UTF_8);
    List<Map<String, String>> stack =
        Answer.parse(json, 0, json.length).parts("stack").stream().map(Answer::flat).toList();
    return Optional.of(new DiskSettings(device, path, stack, true));
  }

  void store(Monitor monitor) throws VmException {
    String json = new String(Json.line(Map.of("stack", stack)), StandardCharsets.UTF_8).strip();
    String id = objectOf(path);
    if (isStored(monitor, path)) {
      monitor.ask("qom-set", "path", "/objects/" + id, "property", "identity", "value", json);
    } else {
      monitor.ask("object-add", "qom-type", "authz-simple", "id", id, "identity", json);
    }
  }

  /// What the user must be told after the disk's nodes were replaced.
  List<String> warnings() {
    return complete
        ? List.of()
        : List.of(
            "Disk %s was not found on QEMU's command line. Its new layer keeps the cache, discard,"
                    .formatted(device)
                + " detect-zeroes and locking modes. Options that QEMU does not report, such as"
                + " l2-cache-size, now have their defaults.");
  }

  private Map<String, String> image() {
    return stack.get(stack.size() - 2);
  }

  /// The options of a layer's qcow2 node, without its children.
  Map<String, @Nullable Object> format(String name) throws VmException {
    Map<String, @Nullable Object> options = NodeOptions.typed(device, image());
    options.put("node-name", name);
    return options;
  }

  /// The options that open a layer, with the backing chain that its header names.
  Map<String, @Nullable Object> layer(String name, Path file) throws VmException {
    Map<String, @Nullable Object> fileNode = file(file);
    fileNode.put("node-name", name + BlockNode.FILE);
    Map<String, @Nullable Object> options = format(name);
    options.put("file", fileNode);
    return options;
  }

  /// The options that open a backing file.
  Map<String, @Nullable Object> base(String name, Path file) throws VmException {
    Map<String, String> reading = new TreeMap<>(image());
    reading.keySet().retainAll(FOR_READING);
    Map<String, @Nullable Object> options = NodeOptions.typed(device, reading);
    options.putAll(Json.object("node-name", name, "read-only", true, "file", file(file)));
    return options;
  }

  private Map<String, @Nullable Object> file(Path file) throws VmException {
    Map<String, @Nullable Object> options = NodeOptions.typed(device, stack.getLast());
    boolean special = Files.exists(file) && !Files.isRegularFile(file);
    options.put("driver", special ? "host_device" : "file");
    options.put("filename", file.toString());
    return options;
  }

  /// The options that repeat the disk's filters above another node, or empty if it has none.
  ///
  /// @throws VmException if Varve cannot repeat one of them
  Optional<Map<String, @Nullable Object>> filters(String name, String below) throws VmException {
    Map<String, @Nullable Object> options = null;
    for (Map<String, String> filter : stack.subList(0, stack.size() - 2).reversed()) {
      if (!REPEATABLE.contains(filter.get("driver"))) {
        throw new VmException(
            "disk %s is below a '%s' filter, which Varve cannot move to another image"
                .formatted(device, filter.get("driver")),
            Preconditions.REVERT_OFFLINE);
      }
      Object child = options == null ? below : options;
      options = NodeOptions.typed(device, filter);
      options.put("file", child);
    }
    if (options != null) {
      options.put("node-name", name);
    }
    return Optional.ofNullable(options);
  }
}
