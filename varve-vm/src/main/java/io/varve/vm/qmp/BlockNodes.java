// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NonFileDisk;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// The disks of a VM and the nodes of its block graph at one moment. Every block device with a
/// medium is in exactly one of the three lists of disks.
///
/// @param nodes the newest first
/// @param devices disks in a file of this host
/// @param served disks from an NBD server on a unix socket
/// @param others all remaining disks
record BlockNodes(
    List<BlockNode> nodes, List<Device> devices, List<Served> served, List<NonFileDisk> others) {
  /// QEMU escapes nothing in this name.
  private static final Pattern SERVED = Pattern.compile("nbd\\+unix:///(.*)\\?socket=(.*)");

  private static final Pattern FLASH = Pattern.compile("/machine/\\w+\\.flash\\d+");
  private static final Set<String> HOST_DEVICES = Set.of("host_device", "host_cdrom");

  /// A disk in a file.
  ///
  /// @param path the device's QOM path
  /// @param stack the nodes from the device down to the file, without the backing chain
  record Device(VmDisk disk, String path, List<BlockNode> stack) {
    /// The node of the image at the top of the backing chain.
    BlockNode top() {
      return stack.get(topIndex());
    }

    private int topIndex() {
      for (int i = stack.size() - 1; i >= 0; i--) {
        if (stack.get(i).driver().equals("qcow2")) {
          return i;
        }
      }
      return Math.max(0, stack.size() - 2);
    }

    /// The nodes between the device and [#top], the device's own first.
    List<BlockNode> filters() {
      return stack.subList(0, topIndex());
    }

    /// The name of the node that the device is attached to.
    String root() {
      return stack.getFirst().name();
    }

    BlockNode fileNode() {
      return stack.getLast();
    }

    boolean isOnFlashDevice() {
      return FLASH.matcher(path).matches();
    }

    /// True for firmware or its variables in a raw file. Flash in a qcow2 image counts as a disk.
    boolean isFlash() {
      return isOnFlashDevice() && !top().driver().equals("qcow2");
    }
  }

  /// A disk from an NBD server.
  ///
  /// @param path the device's QOM path, or its id
  /// @param nodes from the device down to the connection
  /// @param first true if no writable disk precedes it
  record Served(ServedDisk disk, String path, List<String> nodes, boolean first) {
    boolean comesFrom(GivenDisk given) {
      return disk.name().equals(given.name()) && isSame(disk.socket(), given.nbdSocket());
    }
  }

  static BlockNodes of(Monitor monitor) throws VmException {
    List<BlockNode> nodes = new ArrayList<>();
    List<String> readOnly = new ArrayList<>();
    for (Answer node : monitor.ask("query-named-block-nodes", "flat", true).parts("return")) {
      nodes.add(BlockNode.of(node));
      if (node.flag("ro")) {
        readOnly.add(node.text("node-name"));
      }
    }
    BlockNodes found =
        new BlockNodes(nodes, new ArrayList<>(), new ArrayList<>(), new ArrayList<>());
    boolean first = true;
    for (Answer device : monitor.ask("query-blockstats").parts("return")) {
      if (isGuestDisk(device)) {
        boolean writable = !readOnly.contains(device.text("node-name"));
        found.add(monitor, device, writable, first);
        first &= !writable || FLASH.matcher(device.text("qdev")).matches();
      }
    }
    return found;
  }

  /// False for an entry of `query-blockstats` that has no medium, or no guest device.
  static boolean isGuestDisk(Answer device) {
    return device.has("qdev") && device.has("node-name");
  }

  /// The names of a node of `query-blockstats` and of the nodes that store its data.
  static List<String> stackOf(Answer statistics) throws VmException {
    List<String> names = new ArrayList<>(List.of(statistics.textOrNone("node-name")));
    for (Answer node = statistics; node.has("parent"); ) {
      node = node.part("parent");
      names.add(node.textOrNone("node-name"));
    }
    return names;
  }

  private void add(Monitor monitor, Answer device, boolean writable, boolean first)
      throws VmException {
    List<BlockNode> stack = new ArrayList<>();
    for (String node : stackOf(device)) {
      stack.add(find(node).orElseThrow(() -> changed("the VM's disks are being changed")));
    }
    String name = nameOf(device);
    BlockNode source = stack.getLast();
    Matcher address = SERVED.matcher(source.file());
    boolean qcow2 = stack.stream().anyMatch(node -> node.driver().equals("qcow2"));
    if (source.driver().equals("file") || (qcow2 && HOST_DEVICES.contains(source.driver()))) {
      VmDisk disk = new VmDisk(name, file(monitor, source), writable);
      devices.add(new Device(disk, pathOf(device), stack));
    } else if (source.driver().equals("nbd") && address.matches()) {
      ServedDisk disk = new ServedDisk(name, address.group(1), monitor.socketAt(address.group(2)));
      served.add(new Served(disk, device.text("qdev"), stackOf(device), first));
    } else {
      others.add(new NonFileDisk(name, describe(source), writable));
    }
  }

  private static String describe(BlockNode source) {
    if (HOST_DEVICES.contains(source.driver())) {
      return "block device " + source.file();
    }
    // Options in JSON, the user part of a URL and its query may hold credentials.
    return source.file().matches("[\\w+-]+://[^/].*")
        ? "%s disk %s"
            .formatted(source.driver(), source.file().replaceAll("(?<=//)[^/]*@|\\?.*", ""))
        : source.driver() + " disk";
  }

  /// The name of a device of `query-blockstats`: its drive's id, or else its own.
  static String nameOf(Answer device) throws VmException {
    String drive = device.textOrNone("device");
    return drive.isEmpty() ? shortened(device.text("qdev")) : drive;
  }

  /// QEMU reports only the id of some devices, and another object may have the same id.
  static String pathOf(Answer device) throws VmException {
    String path = device.text("qdev");
    return path.startsWith("/") ? path : "/machine/peripheral/" + path;
  }

  /// The id in `/machine/peripheral/ID/virtio-backend`.
  static String shortened(String path) {
    String named = "/machine/peripheral/";
    return path.startsWith(named) ? path.substring(named.length()).replaceAll("/.*", "") : path;
  }

  private static Path file(Monitor monitor, BlockNode source) throws VmException {
    Path name = Path.of(source.file());
    if (name.isAbsolute()) {
      return name;
    }
    return monitor
        .process()
        .flatMap(process -> process.openFile(name))
        .orElseThrow(() ->
            new VmException(
                "cannot find the VM's disk '%s', which has a relative path".formatted(name),
                "Run Varve as the user of QEMU or as root, or give QEMU absolute paths."));
  }

  Optional<BlockNode> find(String name) {
    return nodes.stream().filter(node -> node.name().equals(name)).findFirst();
  }

  /// The device that has this disk.
  ///
  /// @throws VmException if the device is gone, or has another file
  Device require(VmDisk wanted) throws VmException {
    for (Device device : devices) {
      if (device.disk().device().equals(wanted.device())) {
        if (!isSame(device.disk().file(), wanted.file())) {
          throw changed(
              "disk %s of the VM has changed from %s to %s"
                  .formatted(wanted.device(), wanted.file(), device.disk().file()));
        }
        return device;
      }
    }
    throw changed("the VM no longer has disk " + wanted.device());
  }

  private static VmException changed(String reason) {
    return new VmException(reason, "Try again.");
  }

  /// True if both paths lead to one file. False if either leads nowhere.
  static boolean isSame(Path file, Path other) {
    try {
      return file.equals(other) || Files.isSameFile(file, other);
    } catch (IOException _) {
      return false;
    }
  }

  /// True if the layer is at the top of its disk's chain.
  boolean has(NewLayer layer) {
    return devices.stream()
        .map(Device::disk)
        .anyMatch(disk ->
            disk.device().equals(layer.disk().device()) && isSame(disk.file(), layer.file()));
  }
}
