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

/// The guide's libvirt domain. QEMU opens its qcow2 file, and the guest writes numbered blocks with
/// checksums and reports each one that is durable.
final class Guest {
  static final String VM = "shop";

  private static final String DISK = "/pools/main/disks/" + VM;
  private static final String SNAPSHOTS = "/vms/" + VM + "/snapshots";

  private final Hosts hosts;
  private int host;
  private int snapshots;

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

  /// Call it while the guest's host is off. Returns the last write that the guest has reported.
  long forgetConsole() throws IOException {
    long durable = lastNumber(host, "wrote");
    Files.delete(console(host));
    return durable;
  }

  /// The guest must boot on the same host, and find the write of [#forgetConsole].
  void requireRebooted(long durable) throws IOException {
    hosts.await("the guest to boot again", () -> lastNumber(host, "writing after") >= 0);
    assertThat(lastNumber(host, "writing after")).isGreaterThanOrEqualTo(durable).isPositive();
    awaitWriting(host);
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
    Files.delete(console(host));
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
