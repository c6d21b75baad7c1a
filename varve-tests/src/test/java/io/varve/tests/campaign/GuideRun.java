// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.campaign;

import static org.assertj.core.api.Assertions.assertThat;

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
  private static final boolean WRITE = "write".equals(System.getProperty("varve.guide"));
  private static final Pattern TOKEN = Pattern.compile("(?m)^\\S{60,}$");

  private final Hosts hosts;
  private final Guest guest;
  private final GuidePage page;
  private final Map<GuidePage.Command, String> outputs = new LinkedHashMap<>();
  private final List<String> differences = new ArrayList<>();
  private String token = "";
  private int next;

  GuideRun(Hosts hosts, Guest guest) throws IOException {
    this.guest = guest;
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
      case "prepare" -> guest.define(host);
      case "writes" -> {
        guest.awaitWriting(host);
        if (hosts.store == ThreeHosts.Store.NFS) {
          // The emulated kernels are too slow for a migration to converge within QEMU's 300 ms.
          hosts.shell(host, "virsh migrate-setmaxdowntime " + Guest.VM + " 30000").ok();
        }
      }
      case "disconnect" -> {
        hosts.bed.disconnect(host);
        hosts.await("the lease to expire", () -> hosts.isDown(host, Hosts.except(host).getFirst()));
      }
      case "restarted" -> guest.requireRestarted(host);
      case "connect" -> {
        hosts.bed.connect(host);
        guest.awaitOnlyCopy();
      }
      case "remount" -> {
        hosts.bed.remount(host);
        hosts.awaitCluster();
      }
      case "kill" -> killUnderAutomaticTakeover(host);
      default -> throw new AssertionError("unknown action: " + action);
    }
  }

  private boolean isTakingOver(int victim) throws IOException {
    for (int host : Hosts.except(victim)) {
      Path log = hosts.bed.directory(host).resolve(Hosts.SERVER + ".log");
      if (Files.readString(log, StandardCharsets.ISO_8859_1)
          .contains("h" + victim + " has expired")) {
        return true;
      }
    }
    return false;
  }

  /// Exactly one of the other hosts must restart the guest.
  private void killUnderAutomaticTakeover(int victim) throws IOException {
    // The guide keeps the default delay, which would only lengthen the test.
    hosts
        .patiently(() -> hosts.api(victim, "PUT", "/pools/main/settings", "{'takeoverDelay':3}"))
        .ok();
    String plan = "/hosts/h" + victim + "/takeover";
    hosts.await(
        "the report of the delay",
        () -> hosts.get(victim, plan).at("/pools/0/delaySeconds").asInt(0) == 3);
    long start = System.nanoTime();
    hosts.bed.kill(victim);
    hosts.await("the takeover to begin", () -> isTakingOver(victim));
    hosts.timings.addSince("until an automatic takeover with a delay of 3 s begins", start);
    long due = System.nanoTime();
    int taker = guest.awaitTaker();
    hosts.timings.addSince("from the end of the takeover delay until QEMU starts", due);
    hosts.timings.addSince("until QEMU starts elsewhere, by automatic takeover", start);
    hosts
        .patiently(() -> hosts.api(taker, "PUT", "/pools/main/settings", "{'takeover':'manual'}"))
        .ok();
    hosts.boot(victim);
    guest.requireRestarted(taker);
    guest.awaitOnlyCopy();
    guest.stop();
    hosts.awaitCluster();
    for (int host : Hosts.ALL) {
      hosts.awaitTakeoverMode(host, "manual");
    }
  }
}
