// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.GuestNumbers;
import io.varve.testkit.QemuGuest;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import tools.jackson.databind.JsonNode;

/// The guide's libvirt domain. QEMU opens its qcow2 file, and the guest writes numbered blocks with
/// checksums and reports each one that is durable.
final class Guest {
  static final String VM = "shop";

  private static final String DISK = "/pools/main/disks/" + VM;
  private static final String SNAPSHOTS = "/vms/" + VM + "/snapshots";

  private final Hosts hosts;
  private int host;
  private int snapshots;

  /// The last write of a guest that was lost; -1 while it runs.
  private long lostAt = -1;

  Guest(Hosts hosts) {
    this.hosts = hosts;
  }

  /// The host that the guest was last seen writing on.
  int host() {
    return host;
  }

  /// Starts libvirtd everywhere, and defines the domain without a disk.
  void define(int on) throws IOException {
    Files.writeString(
        hosts.folder.resolve(VM + ".xml"),
        """
        <domain type='qemu'>
          <name>%s</name>
          <memory unit='MiB'>128</memory>
          <os>
            <type arch='x86_64' machine='pc'>hvm</type>
            <kernel>%s/vmlinuz</kernel><initrd>%2$s/initrd</initrd>
            <cmdline>console=ttyS0 quiet no_timer_check nap=200000 life=86400</cmdline>
          </os>
          <features><acpi/></features>
          <devices>
            <serial type='file'><source path='/var/log/console'/></serial>
            <controller type='usb' model='none'/><memballoon model='none'/>
          </devices>
        </domain>
        """
            .formatted(VM, QemuGuest.requireFolder()));
    host = on;
    hosts.startLibvirt();
    hosts.shell(on, "virsh define " + VM + ".xml").ok();
  }

  /// Each host has its own `/var/log`.
  private Path console(int on) {
    return hosts.bed.directory(on).resolve("log/console");
  }

  private String output(int on) throws IOException {
    return Files.exists(console(on))
        ? Files.readString(console(on), StandardCharsets.ISO_8859_1)
        : "";
  }

  /// The last number after these words on the guest's console; -1 if there is none.
  private long lastNumber(int on, String words) throws IOException {
    return Pattern.compile(words + " (\\d+)\\s")
        .matcher(output(on))
        .results()
        .map(match -> Long.parseLong(match.group(1)))
        .reduce(-1L, (_, later) -> later);
  }

  /// Waits until the guest writes there, and the other hosts would be able to restart it.
  void awaitWriting(int on) throws IOException {
    host = on;
    long before = lastNumber(on, "wrote");
    hosts.await(
        "the guest on h" + on,
        () -> {
          assertThat(output(on)).doesNotContain("lost number");
          return lastNumber(on, "wrote") > before;
        });
    hosts.await(
        "the report of the VM",
        () ->
            hosts
                .get(on, "/hosts/h" + on + "/takeover")
                .path("vms")
                .valueStream()
                .anyMatch(vm -> vm.path("name").asString().equals(VM)));
    hosts.await(
        "the owner of its disk",
        () -> hosts.get(on, DISK).at("/owner/host").asString("").equals("h" + on));
    for (int other : Hosts.except(on)) {
      Files.deleteIfExists(console(other));
    }
  }

  /// Waits until QEMU has started on another host, and returns that host.
  int awaitTaker() throws IOException {
    List<Integer> others = Hosts.except(host);
    hosts.await("a restart", () -> others.stream().map(this::console).anyMatch(Files::exists));
    return Files.exists(console(others.getFirst())) ? others.getFirst() : others.getLast();
  }

  /// The new guest must find every write that the old one has reported, even after the takeover.
  void requireRestarted(int on) throws IOException {
    hosts.await("the guest to boot on h" + on, () -> lastNumber(on, "writing after") >= 0);
    assertThat(lastNumber(on, "writing after"))
        .isGreaterThanOrEqualTo(lastNumber(host, "wrote"))
        .isPositive();
    awaitWriting(on);
  }

  /// Call it when no QEMU runs on a host. If the guest ran there, [#requireRebooted] must follow.
  void lose(int on) throws IOException {
    if (on == host || Files.exists(console(on))) {
      lostAt = Math.max(lostAt, lastNumber(on, "wrote"));
      Files.deleteIfExists(console(on));
    }
  }

  /// A guest that was lost must boot on some host, and find every write that it had reported.
  void requireRebooted() throws IOException {
    if (lostAt < 0) {
      return;
    }
    hosts.await(
        "the guest to boot again",
        () -> {
          for (int each : Hosts.ALL) {
            if (lastNumber(each, "writing after") >= 0) {
              host = each;
              return true;
            }
          }
          return false;
        });
    assertThat(lastNumber(host, "writing after")).isGreaterThanOrEqualTo(lostAt).isPositive();
    lostAt = -1;
    awaitWriting(host);
  }

  /// The cluster must report the guest where it runs, and no other host may have it.
  void requireExactlyOne() throws IOException {
    awaitWriting(host);
    awaitOnlyCopy();
    hosts.await(
        "the record of the guest",
        () -> {
          JsonNode vm = hosts.get(host, "/cluster/vms").path(0);
          return vm.path("running").asBoolean(false)
              && vm.path("host").asString().equals("h" + host)
              && !vm.hasNonNull("problem");
        });
  }

  /// Sets up its restarts, and its replication on h1 alone.
  void protect() throws IOException {
    hosts.patiently(() -> hosts.api(1, "PUT", "/vms/shop/settings", "{'restart':'on'}")).ok();
    hosts.patiently(() -> hosts.shell(1, "varve pool create vault /mnt/pool/vault --shared")).ok();
    hosts.patiently(() -> hosts.shell(1, "varve replica send vm:shop vault --follow")).ok();
  }

  /// After one upkeep, the replica must have every write that the guest had reported.
  void requireCurrentReplica(int via) throws IOException {
    long durable = lastNumber(host, "wrote");
    hosts.patiently(() -> hosts.shell(via, "varve upkeep")).ok();
    requireWrites(
        via, hosts.read(via, "/pools/vault/disks/" + VM).path("file").asString(), durable);
  }

  /// Creates a disk for a domain that has none, and registers the VM.
  static void addDisk(Hosts hosts, int host, String vm) throws IOException {
    hosts.post(host, "/pools/main/disks", "{'name':'%s','size':'32M'}".formatted(vm));
    String file = hosts.read(host, "/pools/main/disks/" + vm).path("file").asString();
    String options = " vda --subdriver qcow2 --cache none --config";
    hosts.shell(host, "virsh attach-disk " + vm + " " + file + options).ok();
    hosts.post(host, "/vms", "{'name':'%s','address':'libvirt:%1$s'}".formatted(vm));
  }

  /// Waits until no other host has a domain.
  void awaitOnlyCopy() throws IOException {
    for (int other : Hosts.except(host)) {
      hosts.await(
          "h" + other + " to remove the VM",
          () -> hosts.bed.run(other, "virsh", "list", "--all", "--name").ok().out().isBlank());
    }
  }

  /// Undoes [#stop].
  void start() throws IOException {
    Files.deleteIfExists(console(host));
    hosts.shell(host, "virsh start " + VM).ok();
    awaitWriting(host);
  }

  void migrate(int target, int via) throws IOException {
    hosts.post(via, "/vms/" + VM + "/migrate", "{'host':'h" + target + "'}");
    awaitWriting(target);
  }

  /// Takes and checks a snapshot, and deletes the previous one, which merges under the guest.
  void snapshot(int via) throws IOException {
    long durable = lastNumber(host, "wrote");
    String name = "s" + ++snapshots;
    hosts.post(via, SNAPSHOTS, "{'name':'" + name + "'}");
    String file = hosts.read(via, DISK + "/snapshots/" + name).findPath("file").asString();
    requireWrites(via, file, durable);
    if (snapshots > 1) {
      hosts.patiently(() -> hosts.api(via, "DELETE", SNAPSHOTS + "/s" + (snapshots - 1), "")).ok();
    }
  }

  /// Powers the guest off, and checks its disk.
  void stop() throws IOException {
    long durable = lastNumber(host, "wrote");
    hosts.shell(host, "virsh destroy " + VM).ok();
    requireWrites(host, hosts.read(host, DISK).path("file").asString(), durable);
  }

  private void requireWrites(int via, String file, long durable) throws IOException {
    assertThat(GuestNumbers.of(hosts.convert(via, file)).last()).isGreaterThanOrEqualTo(durable);
  }
}
