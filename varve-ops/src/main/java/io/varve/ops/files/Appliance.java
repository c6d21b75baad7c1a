// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import io.varve.api.files.GuestVolume;
import io.varve.api.files.JournalState;
import io.varve.ops.OperationContext;
import io.varve.ops.files.PartitionTable.Partition;
import io.varve.ops.io.Tool;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.OutputStream;
import java.io.Writer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/// A libguestfs appliance, driven through guestfish. Its kernel activates LVM and replays the XFS
/// and Btrfs logs, which no user-space tool can do. It runs until its [MountSpace] closes. Not
/// thread-safe.
final class Appliance {
  private static final String SETTINGS = "LIBGUESTFS_BACKEND_SETTINGS";
  private static final int TIMEOUT_MINUTES = 10;

  /// The characters that LVM allows. Other names must not reach a guestfish command.
  private static final String LV_PATH = "/dev/[\\w+.-]+/[\\w+.-]+";

  private final MountSpace workspace;
  private final List<GuestDisks.Disk> disks;
  private final Process process;
  private final Writer input;
  private final BufferedReader output;
  private final String endMarker = UUID.randomUUID().toString();
  private int mounts;

  /// The output of a command, and its error messages.
  private record Reply(List<String> lines, String error) {}

  private Appliance(MountSpace workspace, List<GuestDisks.Disk> disks, Process process) {
    this.disks = disks;
    this.workspace = workspace;
    this.process = process;
    input = process.outputWriter(StandardCharsets.UTF_8);
    output = process.inputReader(StandardCharsets.UTF_8);
  }

  /// Boots an appliance with these disks.
  static Appliance launch(
      Tool guestfish,
      Map<String, String> environment,
      MountSpace workspace,
      List<GuestDisks.Disk> disks)
      throws IOException {
    Appliance appliance =
        new Appliance(workspace, disks, workspace.guestfish(guestfish, settings(environment)));
    for (GuestDisks.Disk disk : disks) {
      Path socket = workspace.directory().resolve("nbd" + disks.indexOf(disk));
      disk.window().export(0, socket);
      appliance.require(
          "add \"\" format:raw protocol:nbd %s blocksize:%d"
              .formatted(quoted("server:unix:" + socket), disk.table().sectorSize()),
          "libguestfs cannot open the snapshot");
    }
    appliance.require(
        "run", "libguestfs cannot start its appliance (diagnose it with libguestfs-test-tool)");
    return appliance;
  }

  /// Boots an appliance that mounts the operating system on these drives read-only. Reports the
  /// phase each second, which also ends the wait if the request is cancelled.
  static Appliance inspect(
      OperationContext context, Tool guestfish, Workspace workspace, List<String> drives)
      throws IOException {
    ProcessBuilder command =
        guestfish
            .command(Stream.concat(Stream.of("--ro", "-i"), drives.stream()).toArray())
            .redirectInput(ProcessBuilder.Redirect.PIPE);
    configure(command, settings(context.environment()), workspace);
    Appliance appliance = new Appliance(workspace, List.of(), workspace.start(command));
    appliance.input.write("echo\n");
    appliance.input.flush();
    for (int second = 0; second < TIMEOUT_MINUTES * 60 && !appliance.output.ready(); second++) {
      context.progress("inspecting the guest", 0, 0);
      if (Workspace.exits(appliance.process, 1000)) {
        break;
      }
    }
    // This reads its warnings, or its last message.
    appliance.send("echo");
    return appliance;
  }

  static void configure(ProcessBuilder command, String settings, Workspace workspace) {
    Map<String, String> variables = command.environment();
    // The libvirt backend runs QEMU as another user, who cannot open the socket.
    variables.put("LIBGUESTFS_BACKEND", "direct");
    variables.put("LIBGUESTFS_TMPDIR", workspace.directory().toString());
    variables.put("XDG_RUNTIME_DIR", workspace.directory().toString());
    variables.put(SETTINGS, settings);
  }

  /// The backend settings of libguestfs.
  static String settings(Map<String, String> environment) throws IOException {
    // Nested KVM can hang instead of failing, and libguestfs then never falls back to TCG.
    return environment.getOrDefault(SETTINGS, hostIsVm() ? "force_tcg" : "");
  }

  private static boolean hostIsVm() throws IOException {
    try (Stream<String> lines =
        Files.lines(Path.of("/proc/cpuinfo"), StandardCharsets.ISO_8859_1)) {
      return lines.anyMatch(line -> line.startsWith("flags") && line.contains(" hypervisor"));
    }
  }

  /// Lists all logical volumes, including those that cannot be read.
  List<Volume> logicalVolumes() throws IOException {
    List<Volume> volumes = new ArrayList<>();
    List<String> unlisted = new ArrayList<>();
    for (String line : require("lvs-full", "LVM cannot read its metadata")) {
      if (line.strip().startsWith("lv_name: ")) {
        unlisted.add(line.strip().substring("lv_name: ".length()));
      }
    }
    for (String device : require("lvs", "LVM cannot read its metadata")) {
      if (device.matches(LV_PATH)) {
        volumes.add(probe(device));
        unlisted.remove(device.substring(device.lastIndexOf('/') + 1));
      }
    }
    // Thin pools, and volumes that are marked to skip activation.
    unlisted.forEach(name -> volumes.add(inactive(name, "not active")));
    return volumes;
  }

  private Volume inactive(String name, String problem) {
    return new Volume(
        disks.getFirst(),
        null,
        Content.UNKNOWN,
        new GuestVolume(null, name, "unknown", problem, null),
        Set.of());
  }

  private Volume probe(String device) throws IOException {
    String name = device.substring("/dev/".length());
    Reply reply = send("vfs-type " + device);
    if (!reply.error.isEmpty()) {
      return inactive(name, "not active; it may need another disk");
    }
    String type = reply.lines.isEmpty() ? "unknown" : reply.lines.getLast();
    Content content =
        switch (type) {
          case "ext2", "ext3", "ext4" -> Content.EXT;
          case "xfs" -> Content.XFS;
          case "btrfs" -> Content.BTRFS;
          case "vfat" -> Content.FAT;
          case "crypto_LUKS" -> Content.LUKS;
          default -> Content.UNKNOWN;
        };
    if (!content.isSupported()) {
      return new Volume(
          diskOf(name),
          null,
          content,
          new GuestVolume(null, name, type, VolumeOpener.UNSUPPORTED, null),
          Set.of());
    }
    return new Volume(
        diskOf(name),
        null,
        content,
        new GuestVolume(null, name, content.label, null, null),
        DeviceNames.ofLogicalVolume(
            name, value("vfs-uuid " + device), value("vfs-label " + device)));
  }

  /// The first disk with a physical volume of the group of `VG/LV`.
  private GuestDisks.Disk diskOf(String name) throws IOException {
    if (disks.size() > 1) {
      List<String> members =
          require(
              "vgpvuuids " + name.substring(0, name.indexOf('/')), "LVM cannot read its metadata");
      for (GuestDisks.Disk disk : disks) {
        for (Partition each : disk.table().partitions()) {
          if (each.content() == Content.LVM
              && members.contains(value("pvuuid " + device(disk, each)))) {
            return disk;
          }
        }
      }
    }
    return disks.getFirst();
  }

  /// A property of a device; empty if it has none.
  private String value(String command) throws IOException {
    return String.join("", send(command).lines);
  }

  private String device(GuestDisks.Disk disk, Partition partition) throws IOException {
    return require("list-devices", "libguestfs cannot list its disks").get(disks.indexOf(disk))
        + (partition.start() == 0 ? "" : partition.slot());
  }

  /// Mounts a volume in the appliance, which replays its journal. Its files are readable after
  /// [#expose].
  VolumeOpener.Opened mount(Volume volume, ApplianceAttributes.Source attributes)
      throws IOException {
    String directory = mountVolume(volume);
    boolean fat = volume.content().isFat();
    return new VolumeOpener.Opened(
        new MountedFiles(workspace.files().resolve(directory), false, fat ? null : attributes),
        fat ? JournalState.CLEAN : JournalState.REPLAYED,
        null,
        volume.content() == Content.BTRFS
            ? subvolumes("/" + directory, mountFailure(volume))
            : Subvolumes.NONE);
  }

  /// Mounts a volume in an appliance that is never exposed.
  ApplianceAttributes mountForAttributes(Volume volume) throws IOException {
    return new ApplianceAttributes(this, "/" + mountVolume(volume));
  }

  private static String mountFailure(Volume volume) {
    return "cannot mount volume " + volume.view().describe();
  }

  /// Returns the name of its mount point.
  private String mountVolume(Volume volume) throws IOException {
    Partition partition = volume.partition();
    String device =
        partition == null
            ? "/dev/" + volume.view().logicalVolume()
            : device(volume.disk(), partition);
    String options =
        switch (volume.content()) {
          // An LVM snapshot has the UUID of its origin.
          case XFS -> "ro,nouuid";
          case BTRFS -> "ro,subvolid=" + Subvolumes.TOP_LEVEL;
          case FAT, FAT32 -> "ro,utf8";
          default -> "ro";
        };
    String directory = "volume" + mounts++;
    String failure = mountFailure(volume);
    require("mkmountpoint /" + directory, failure);
    require("mount-options %s %s /%s".formatted(options, device, directory), failure);
    return directory;
  }

  private Subvolumes subvolumes(String point, String failure) throws IOException {
    Map<String, String> paths = new HashMap<>(Subvolumes.NONE.paths());
    String id = "";
    for (String line : require("btrfs-subvolume-list " + point, failure)) {
      String value = line.substring(line.indexOf(':') + 1).strip();
      if (line.strip().startsWith("btrfssubvolume_id:")) {
        id = value;
      } else if (line.strip().startsWith("btrfssubvolume_path:")) {
        paths.put(id, "/" + value);
      }
    }
    return new Subvolumes(
        paths, String.join("", require("btrfs-subvolume-get-default " + point, failure)));
  }

  /// Exposes the mounted volumes below [MountSpace#files]. No other call may follow.
  void expose() throws IOException {
    Path point = Files.createDirectories(workspace.files());
    Reply reply = send("mount-local " + quoted(point.toString()) + " readonly:true");
    if (!reply.error.isEmpty()) {
      throw workspace.mountFailure("guestfish", String.join(" ", reply.lines) + reply.error);
    }
    input.write("mount-local-run\n");
    input.flush();
    Thread.ofPlatform().daemon().name("guestfish-output").start(this::discardOutput);
  }

  /// guestfish logs each failed file operation, and would block on a full pipe. The caller of the
  /// operation gets the error from FUSE.
  private void discardOutput() {
    try {
      process.getInputStream().transferTo(OutputStream.nullOutputStream());
    } catch (IOException _) {
      // The process has exited.
    }
  }

  List<String> require(String command, String failure) throws IOException {
    Reply reply = send(command);
    if (!reply.error.isEmpty()) {
      throw new IOException(failure + ": " + reply.error);
    }
    return reply.lines;
  }

  private Reply send(String command) throws IOException {
    // The dash keeps guestfish running after an error.
    if (process.isAlive()) {
      input.write("-" + command + "\necho " + endMarker + "\n");
      input.flush();
    }
    CompletableFuture<Void> timeout =
        CompletableFuture.runAsync(
            () -> Workspace.kill(process),
            CompletableFuture.delayedExecutor(TIMEOUT_MINUTES, TimeUnit.MINUTES));
    try {
      List<String> lines = new ArrayList<>();
      for (String line = output.readLine(); line != null; line = output.readLine()) {
        if (line.equals(endMarker)) {
          return reply(lines);
        }
        if (!line.isBlank()) {
          lines.add(line);
        }
      }
      throw new IOException(
          timeout.isDone()
              ? "libguestfs did not respond for %d minutes; if KVM hangs, set %s=force_tcg"
                  .formatted(TIMEOUT_MINUTES, SETTINGS)
              : "guestfish exited: " + String.join(" ", lines));
    } finally {
      timeout.cancel(false);
    }
  }

  private static Reply reply(List<String> lines) {
    for (int i = 0; i < lines.size(); i++) {
      if (lines.get(i).contains("libguestfs: error: ")) {
        String error = String.join(" ", lines.subList(i, lines.size()));
        return new Reply(
            lines.subList(0, i),
            error.replaceFirst(".*?libguestfs: error: ", "").replaceAll("\\s+", " "));
      }
    }
    return new Reply(lines, "");
  }

  static String quoted(String word) {
    return '"' + word.replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", "\\n") + '"';
  }
}
