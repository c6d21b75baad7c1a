// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.GuestNumbers;
import io.varve.testkit.QemuGuest;
import io.varve.testkit.ThreeHosts;
import io.varve.tests.Checkout;
import io.varve.tests.cli.GuidePage;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Types the cluster guide on the three hosts, with a real guest under each host's libvirtd.
final class GuideRun {
  static final String VM = "shop";

  private static final boolean WRITE = "write".equals(System.getProperty("varve.guide"));
  private static final Pattern TOKEN = Pattern.compile("(?m)^\\S{60,}$");

  private final Hosts hosts;
  private final GuidePage page;
  private final Map<GuidePage.Command, String> outputs = new LinkedHashMap<>();
  private final List<String> differences = new ArrayList<>();
  private String token = "";
  private int next;

  /// The highest number that the guest has reported as durable.
  private long durable;

  GuideRun(Hosts hosts) throws IOException {
    this.hosts = hosts;
    this.page = new GuidePage(Checkout.root().resolve("docs/guide/cluster.md"));
  }

  /// Types the page up to its first VM.
  void createCluster() throws IOException {
    for (int host : Hosts.ALL) {
      hosts.startServer(host);
    }
    for (int host : Hosts.ALL) {
      hosts.awaitServer(host);
    }
    while (page.steps().get(next) instanceof GuidePage.Command command) {
      type(command);
      next++;
    }
    hosts.awaitCluster();
  }

  /// Types the rest, and checks the guest's disk.
  void runGuest() throws IOException {
    for (GuidePage.Step step : page.steps().subList(next, page.steps().size())) {
      switch (step) {
        case GuidePage.Command command -> type(command);
        case GuidePage.GuestAction action -> act(action.action(), action.vm());
      }
    }
    if (hosts.store != ThreeHosts.Store.CEPH) {
      // The page shows the output on CephFS.
      return;
    }
    if (WRITE) {
      page.rewrite(outputs);
    } else {
      assertThat(differences)
          .as("If the new output is right, run with -Dvarve.guide=write")
          .isEmpty();
    }
  }

  private void type(GuidePage.Command command) throws IOException {
    int host = number(command.host());
    String text = command.text().replace("TOKEN", token);
    String output = hosts.patiently(() -> hosts.shell(host, text)).ok().out();
    Matcher printed = TOKEN.matcher(output);
    if (printed.find()) {
      token = printed.group();
      output = printed.replaceAll("TOKEN");
    }
    outputs.put(command, output);
    String shown = page.shownOutput(command);
    if (!comparable(shown).equals(comparable(output))) {
      differences.add(
          "%n%s%n--- shown%n%s%n--- actual%n%s".formatted(command.text(), shown, output));
    }
  }

  /// Also without what depends on the release, and on leases that expire under load.
  private static String comparable(String output) {
    return GuidePage.comparable(output)
        .replaceAll("\\d+\\.\\d+\\.\\d+(-SNAPSHOT)?(?![.\\d])", "VERSION")
        .replaceAll("\\b(down|\\d of \\d members up)\\b", "up");
  }

  private static int number(String host) {
    return Integer.parseInt(host.substring(1));
  }

  private void act(String action, String name) throws IOException {
    int host = number(name);
    switch (action) {
      case "prepare" -> prepare();
      case "writes" -> awaitGuest(host);
      case "disconnect" -> {
        hosts.bed.disconnect(host);
        hosts.await("the lease to expire", () -> hosts.isDown(host, Hosts.except(host).getFirst()));
        durable = lastNumber(host, "wrote");
      }
      case "restarted" -> requireRestarted(host);
      case "connect" -> {
        hosts.bed.connect(host);
        awaitRemoved(host);
      }
      case "remount" -> {
        hosts.bed.remount(host);
        hosts.awaitCluster();
      }
      case "kill" -> killUnderAutomaticTakeover(host);
      default -> throw new AssertionError("unknown action: " + action);
    }
  }

  /// Each host has its own `/var/log`.
  private void prepare() throws IOException {
    Files.writeString(
        hosts.folder.resolve(VM + ".xml"),
        """
        <domain type='qemu'>
          <name>%s</name>
          <memory unit='MiB'>128</memory>
          <os>
            <type arch='x86_64' machine='pc'>hvm</type>
            <kernel>%s/vmlinuz</kernel><initrd>%2$s/initrd</initrd>
            <cmdline>console=ttyS0 quiet no_timer_check nap=200000 life=3600</cmdline>
          </os>
          <features><acpi/></features>
          <devices>
            <serial type='file'><source path='/var/log/console'/></serial>
            <controller type='usb' model='none'/><memballoon model='none'/>
          </devices>
        </domain>
        """
            .formatted(VM, QemuGuest.requireFolder()));
    for (int host : Hosts.ALL) {
      hosts.bed.startLibvirt(host);
    }
    hosts.shell(1, "virsh define " + VM + ".xml").ok();
  }

  /// The last number after these words on the guest's console; -1 if there is none.
  private long lastNumber(int host, String words) throws IOException {
    Path console = console(host);
    return !Files.exists(console)
        ? -1
        : Pattern.compile(words + " (\\d+)\\s")
            .matcher(Files.readString(console, StandardCharsets.ISO_8859_1))
            .results()
            .map(match -> Long.parseLong(match.group(1)))
            .reduce(-1L, (_, later) -> later);
  }

  private Path console(int host) {
    return hosts.bed.directory(host).resolve("log/console");
  }

  /// Waits until the guest writes there, and the other hosts would be able to restart it.
  private void awaitGuest(int host) throws IOException {
    long before = lastNumber(host, "wrote");
    hosts.await("the guest on h" + host, () -> lastNumber(host, "wrote") > before);
    hosts.await(
        "the report of the VM",
        () -> !hosts.get(host, "/hosts/h" + host + "/takeover").path("vms").isEmpty());
    hosts.await(
        "the owner of its disk",
        () ->
            hosts
                .get(host, "/pools/main/disks/" + VM)
                .at("/owner/host")
                .asString("")
                .equals("h" + host));
  }

  private void requireRestarted(int host) throws IOException {
    hosts.await("the guest to boot on h" + host, () -> lastNumber(host, "writing after") >= 0);
    assertThat(lastNumber(host, "writing after")).isGreaterThanOrEqualTo(durable).isPositive();
    awaitGuest(host);
  }

  private void awaitRemoved(int host) throws IOException {
    hosts.await(
        "h" + host + " to remove the VM",
        () -> hosts.bed.run(host, "virsh", "list", "--all", "--name").ok().out().isBlank());
  }

  /// Exactly one of the other hosts must restart the guest.
  private void killUnderAutomaticTakeover(int victim) throws IOException {
    List<Integer> others = Hosts.except(victim);
    hosts.await(
        "the report of the setting",
        () ->
            hosts
                .get(victim, "/hosts/h" + victim + "/takeover")
                .at("/pools/0/mode")
                .asString("")
                .equals("restart"));
    for (int host : others) {
      Files.deleteIfExists(console(host));
    }
    long start = System.nanoTime();
    hosts.bed.kill(victim);
    durable = lastNumber(victim, "wrote");
    hosts.await(
        "an automatic restart", () -> others.stream().map(this::console).anyMatch(Files::exists));
    System.out.printf(
        "automatic takeover: QEMU started after %.1f s%n", (System.nanoTime() - start) / 1e9);
    int taker = Files.exists(console(others.getFirst())) ? others.getFirst() : others.getLast();
    hosts
        .patiently(() -> hosts.api(taker, "PUT", "/pools/main/settings", "{'takeover':'manual'}"))
        .ok();
    hosts.boot(victim);
    hosts.bed.startLibvirt(victim);
    requireRestarted(taker);
    for (int host : Hosts.except(taker)) {
      awaitRemoved(host);
    }
    verifyDisk(taker);
    hosts.awaitCluster();
  }

  private void verifyDisk(int host) throws IOException {
    long last = lastNumber(host, "wrote");
    hosts.shell(host, "virsh destroy " + VM).ok();
    hosts
        .patiently(() ->
            hosts.shell(host, "qemu-img convert -T none $(varve disk path " + VM + ") guest.raw"))
        .ok();
    assertThat(GuestNumbers.of(hosts.folder.resolve("guest.raw")).last())
        .isGreaterThanOrEqualTo(last);
  }
}
