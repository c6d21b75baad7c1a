// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/// The protected domain `web` from virt-install, with a replica, and a model of what its guest has
/// written.
final class OtherToolsBed implements AutoCloseable {
  private static final int MEBIBYTES = 8;
  final FindingBed host;
  final Path folder;

  /// The definition from before the adoption.
  final String original;

  /// The first byte of each MiB, which all disks have alike.
  List<Integer> data = new ArrayList<>(Collections.nCopies(MEBIBYTES, 0));

  final Map<String, List<Integer>> snapshots = new LinkedHashMap<>();
  final List<String> devices;
  private int counter;

  OtherToolsBed(LibvirtDaemon daemon, String format, String... devices) throws IOException {
    this.host = new FindingBed(daemon);
    this.folder = host.folder;
    this.devices = List.of(devices);
    StringBuilder disks = new StringBuilder();
    for (String device : devices) {
      Path image = folder.resolve(device + ".img");
      img("create -q -f %s %s %dM".formatted(format, image, MEBIBYTES));
      LibvirtDaemon.give(image);
      disks.append(LibvirtBed.diskXml(image, device).replace("'qcow2'", "'" + format + "'"));
    }
    VirtInstall.BIOS.define(daemon, "web", 32, "<devices>" + disks + "</devices>");
    original = host.libvirt.stored("web");
    write();
    host.pool("vault");
    ok("vm protect %s#web --pool p --keep 2d --to vault --dest-keep all".formatted(daemon.uri()));
    write();
    snapshot();
    write();
  }

  String ok(String command) {
    return host.ok(command);
  }

  Cli.Result run(String command) {
    return host.cli.run(command.split(" "));
  }

  String virsh(String command) throws IOException {
    return host.libvirt.virsh(command);
  }

  static void img(String command) throws IOException {
    QemuTools.require().img(command.split(" ")).ok();
  }

  String newName() {
    return "s" + ++counter;
  }

  boolean runs() throws IOException {
    return !virsh("domstate web").contains("shut off");
  }

  void power(boolean on) throws IOException {
    if (on != runs()) {
      virsh(on ? "start web" : "destroy web");
    }
  }

  /// The file that a device has according to libvirt.
  Path top(String domain, String device) throws IOException {
    return Path.of(
        virsh("domblklist " + domain)
            .lines()
            .map(String::strip)
            .filter(line -> line.startsWith(device))
            .findFirst()
            .orElseThrow()
            .substring(device.length())
            .strip());
  }

  Path top() throws IOException {
    return top("web", "vda");
  }

  /// Writes new data as the guest, and zeros over older data.
  void write() throws IOException {
    int value = ++counter % 255 + 1;
    int at = counter % MEBIBYTES;
    int zero = counter * 3 % MEBIBYTES;
    data.set(zero, 0);
    data.set(at, value);
    List<String> commands =
        List.of(
            "write -z %dM 64k".formatted(zero),
            "write -P %d %dM 64k".formatted(value, at),
            "flush");
    for (String device : devices) {
      if (runs()) {
        assertThat(
                virsh(
                    commands.stream()
                        .map(each ->
                            "qemu-monitor-command web --hmp 'qemu-io -d /machine/peripheral/virtio-disk%d/virtio-backend \"%s\"'"
                                .formatted(devices.indexOf(device), each))
                        .collect(Collectors.joining(";"))))
            .isBlank();
      } else {
        FindingBed.shell(
            "qemu-io -c '%s' '%s'".formatted(String.join("' -c '", commands), top("web", device)));
      }
    }
  }

  String snapshot() {
    String name = newName();
    ok("vm snapshot web@" + name);
    snapshots.put(name, List.copyOf(data));
    return name;
  }

  String libvirtSnapshot(String options) throws IOException {
    String name = newName();
    virsh("snapshot-create-as web %s 'from a click' %s".formatted(name, options));
    snapshots.put(name, List.copyOf(data));
    return name;
  }

  /// As QEMU reads a file.
  List<Integer> read(Path file) throws IOException {
    Path raw = folder.resolve("read.raw");
    QemuTools.require().img("convert", "-U", "-O", "raw", file.toString(), raw.toString()).ok();
    byte[] bytes = Files.readAllBytes(raw);
    return IntStream.range(0, MEBIBYTES).mapToObj(i -> bytes[i << 20] & 0xff).toList();
  }

  List<AttentionItem> findings() throws IOException {
    // The test's system daemon has its hook in a namespace, and libvirt 11 warns from 12 layers.
    return new FindingReporters(host, null)
        .status().stream()
            .filter(item ->
                item.code() != FindingCode.START_UNGUARDED
                    && item.code() != FindingCode.CHAIN_NEAR_LIMIT)
            .toList();
  }

  /// Expects one finding, and runs its first fix.
  void fix(FindingCode code) throws IOException {
    List<AttentionItem> items = findings();
    assertThat(items).as("%s", items).extracting(AttentionItem::code).containsExactly(code);
    host.follow(items.getFirst().fix());
  }

  private static String disk(String device) {
    return device.equals("vda") ? "web" : "web-" + device;
  }

  void assertData() throws IOException {
    for (String device : devices) {
      Path active = host.libvirt.file("p/" + disk(device));
      assertThat(top("web", device)).isEqualTo(active);
      assertThat(host.libvirt.stored("web")).contains(active.toString());
      assertThat(read(active)).as(device).isEqualTo(data);
      img("check -U " + active);
      for (Map.Entry<String, List<Integer>> each : snapshots.entrySet()) {
        assertThat(read(host.snapshotFile("p/" + disk(device) + "@" + each.getKey())))
            .as("%s@%s", device, each.getKey())
            .isEqualTo(each.getValue());
      }
    }
    assertThat(virsh("snapshot-list web --name")).isBlank();
  }

  /// The next day's upkeep brings the guest's data to the replica.
  void assertProtected() throws IOException {
    assertData();
    write();
    host.passHours(24);
    Cli.Result upkeep = run("upkeep");
    assertThat(upkeep.code()).as(upkeep.out() + upkeep.err()).isZero();
    assertThat(findings()).isEmpty();
    for (String device : devices) {
      assertThat(read(host.libvirt.file("vault/" + disk(device))))
          .as("the replica")
          .isEqualTo(data);
    }
  }

  /// Keeps the chain short.
  void deleteSnapshots() {
    snapshots
        .keySet()
        .forEach(name -> ok("vm delete web@" + name + " --yes --background --grace none"));
    snapshots.clear();
  }

  @Override
  public void close() throws IOException {
    host.close();
  }
}
