// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// A domain as a user of virt-manager sees and changes it: by its UUID, and without Varve.
final class ManagedDomain {
  private static final Pattern FIRST_BYTE = Pattern.compile("00000000: +(\\p{XDigit}{2})");

  /// What Varve may change in a definition without changing the machine.
  private static final Pattern INCIDENTAL =
      Pattern.compile(
          "(?s)\\s*(<name>[^<]*</name>|<metadata>.*?</metadata>|<source file='[^']*'/>"
              + "|<nvram>[^<]*</nvram>"
              + "|<backingStore/>|<backingStore type.*?</backingStore>(\\s*</backingStore>)*)");

  /// @param definition the stored XML, without the name, the metadata and the paths of its files
  /// @param disks the first byte of each disk, by its device
  record State(String definition, Map<String, Integer> disks) {}

  private final LibvirtBed bed;
  private final String uuid;

  private ManagedDomain(LibvirtBed bed, String uuid) {
    this.bed = bed;
    this.uuid = uuid;
  }

  /// Defines a domain with two new images at the default paths of its name.
  static ManagedDomain install(LibvirtDaemon daemon, LibvirtBed bed, String name)
      throws IOException {
    String disks =
        LibvirtBed.diskXml(image(bed, name), "vda")
            + LibvirtBed.diskXml(image(bed, name + "-1"), "vdb");
    new VirtInstall(List.of("--machine", "q35"))
        .define(daemon, name, 32, "<devices>" + disks + "</devices>");
    ManagedDomain domain = new ManagedDomain(bed, bed.virsh("domuuid", name).strip());
    domain.edit(xml -> xml);
    return domain;
  }

  private static Path image(LibvirtBed bed, String name) throws IOException {
    Path file = bed.folder.resolve(name + ".qcow2");
    for (int i = 2; Files.exists(file); i++) {
      file = bed.folder.resolve(name + "-" + i + ".qcow2");
    }
    ToolRun.of(List.of("qemu-img", "create", "-f", "qcow2", file.toString(), "8M")).ok();
    LibvirtDaemon.give(file);
    return file;
  }

  String name() throws IOException {
    return bed.virsh("domname", uuid).strip();
  }

  boolean isActive() throws IOException {
    return !bed.virsh("domstate", uuid).contains("shut off");
  }

  void start() throws IOException {
    if (!isActive()) {
      bed.start(uuid);
    }
  }

  void stop() throws IOException {
    if (isActive()) {
      bed.virsh("destroy", uuid);
    }
  }

  /// The file of each disk, by its device.
  SortedMap<String, Path> files() throws IOException {
    SortedMap<String, Path> files = new TreeMap<>();
    for (String line : bed.virsh("-q", "domblklist", uuid).strip().lines().toList()) {
      String[] columns = line.strip().split(" +", 2);
      files.put(columns[0], Path.of(columns[1]));
    }
    return files;
  }

  State state() throws IOException {
    Map<String, Integer> disks = new TreeMap<>();
    for (Map.Entry<String, Path> disk : files().entrySet()) {
      List<String> read =
          List.of("qemu-io", "-r", "-U", "-c", "read -v 0 1", disk.getValue().toString());
      Matcher dump = FIRST_BYTE.matcher(ToolRun.of(read).ok().out());
      disks.put(disk.getKey(), dump.find() ? Integer.parseInt(dump.group(1), 16) : -1);
    }
    return new State(INCIDENTAL.matcher(bed.stored(uuid)).replaceAll(""), disks);
  }

  /// Writes and flushes as the guest would.
  void write(String device, int pattern) throws IOException {
    String write = "write -P %d 0 4k".formatted(pattern);
    if (!isActive()) {
      ToolRun.of(List.of("qemu-io", "-c", write, files().get(device).toString())).ok();
      return;
    }
    String backend =
        "/machine/peripheral/virtio-disk%d/virtio-backend".formatted(device.charAt(2) - 'a');
    for (String command : List.of(write, "flush")) {
      bed.virsh(
          "qemu-monitor-command",
          uuid,
          "--hmp",
          "qemu-io -d %s \"%s\"".formatted(backend, command));
    }
  }

  void rename(String name) throws IOException {
    stop();
    bed.virsh("domrename", uuid, name);
  }

  /// Deletes it with the files that its definition names.
  void delete() throws IOException {
    stop();
    for (Path file : files().values()) {
      Files.delete(file);
    }
    bed.virsh("undefine", uuid, "--nvram");
  }

  void addDisk(String device) throws IOException {
    stop();
    String file = image(bed, name() + "-data").toString();
    bed.virsh("attach-disk", uuid, file, device, "--subdriver", "qcow2", "--config");
  }

  void detachDisk(String device) throws IOException {
    stop();
    bed.virsh("detach-disk", uuid, device, "--config");
  }

  /// Gives each of two devices the other's disk.
  void swapDisks(String first, String second) throws IOException {
    String one = files().get(first).toString();
    String other = files().get(second).toString();
    edit(xml ->
        xml.replaceAll("(?s)<backingStore type.*?</backingStore>(\\s*</backingStore>)*", "")
            .replace(one, "\0")
            .replace(other, one)
            .replace("\0", other));
  }

  void setMemory(int mebibytes) throws IOException {
    edit(xml -> xml.replaceAll("(?<=emory unit='KiB'>)\\d+", Integer.toString(mebibytes << 10)));
  }

  /// Switches between BIOS and UEFI.
  void switchFirmware() throws IOException {
    edit(xml -> {
      boolean uefi = xml.contains("firmware='efi'") || xml.contains("<loader");
      String os = "<os%s><type arch='x86_64' machine='q35'>hvm</type></os>";
      return xml.replaceFirst("(?s)<os\\b.*</os>", os.formatted(uefi ? "" : " firmware='efi'"));
    });
  }

  private void edit(UnaryOperator<String> change) throws IOException {
    stop();
    bed.store(change.apply(bed.stored(uuid)));
  }
}
