// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.Varve;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmTemplates;
import io.varve.testkit.Await;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/// Clones that start from the memory of a Linux guest, which has two disks and a DHCP lease.
@Tag("libvirt")
class ResumedClonesIT {

  private static final JsonMapper JSON = new JsonMapper();
  private static final String IDENTITY =
      "hostname; cat /etc/machine-id /etc/ssh/*.pub /sys/class/net/eth0/address";
  private static final String HOOK = "/etc/varve/after-resume";

  private static LibvirtDaemon daemon;
  private static MirrorBed vms;

  @BeforeAll
  static void startOriginal() throws IOException {
    daemon = LibvirtDaemon.startAsRoot();
    CloneNetworkIT.createNetworks(daemon);
    vms = new MirrorBed(daemon);
    vms.host.useRealTime();
    daemon.defineGuest(
        "gold",
        "nap=200000",
        vms.image("a.qcow2", "-f qcow2 %s 32M"),
        vms.image("b.qcow2", "-f qcow2 %s 32M"));
    Path initrd = daemon.networkInitrd();
    String card =
        "<interface type='network'><source network='lan'/><model type='virtio'/><driver"
            + " name='qemu'/></interface>";
    vms.edit(
        "gold",
        xml ->
            xml.replaceFirst("<initrd>.*</initrd>", "<initrd>" + initrd + "</initrd>")
                .replace("</devices>", card + "</devices>"));
    vms.ok("vm snapshot %s@cold --adopt".formatted(vms.address("gold")));
    vms.virsh("setmaxmem gold 192M --config; setmem gold 192M --config; start gold");
    daemon.console("gold").awaitProgress();
    address("gold");
    vms.ok("vm snapshot gold@warm --memory");
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.virsh("net-destroy lan; net-destroy lab");
      try (LibvirtDaemon _ = daemon) {
        vms.close();
      }
    }
  }

  @AfterEach
  void deleteClones() throws IOException {
    for (String vm : names()) {
      if (vm.startsWith("c")) {
        vms.ok("vm delete %s --force --yes".formatted(vm));
      }
    }
  }

  private static JsonNode agent(String vm, String command, Map<String, ?> arguments)
      throws IOException {
    String request = JSON.writeValueAsString(Map.of("execute", command, "arguments", arguments));
    return JSON.readTree(
            daemon.virsh("qemu-agent-command", vm, "--timeout", "60", request).ok().out())
        .get("return");
  }

  private static String run(String vm, String script) throws IOException {
    JsonNode process =
        agent(
            vm,
            "guest-exec",
            Map.of("path", "/bin/sh", "arg", List.of("-ec", script), "capture-output", true));
    AtomicReference<JsonNode> status = new AtomicReference<>(process);
    Await.until(
        script,
        () -> {
          status.set(agent(vm, "guest-exec-status", Map.of("pid", process.get("pid").asInt())));
          return status.get().get("exited").asBoolean();
        });
    assertThat(status.get().path("exitcode").asInt(-1)).as("%s: %s", script, status).isZero();
    return new String(Base64.getDecoder().decode(status.get().path("out-data").asString("")), UTF_8)
        .strip();
  }

  private static String address(String vm) throws IOException {
    String script = "ip -4 -o address show scope global | awk '{ print $4 }'";
    Await.until("the lease of " + vm, () -> !run(vm, script).isEmpty());
    return run(vm, script);
  }

  private static void setHook(String script) throws IOException {
    run(
        "gold",
        "mkdir -p /etc/varve; printf '#!/bin/sh\\n%s\\n' >%s; chmod +x %<s"
            .formatted(script, HOOK));
  }

  private static List<String> names() throws IOException {
    return vms.virsh("list --all --name").strip().lines().toList();
  }

  @Test
  void eachCloneContinuesWithItsOwnIdentity() throws IOException {
    String original = run("gold", IDENTITY);
    List<String> values = new ArrayList<>(original.lines().toList());
    values.add(address("gold"));

    assertThat(vms.ok("vm clone gold@warm c --resume --count 2 --wait"))
        .contains("resumed", "address 192.0.2.", "secrets");

    for (String vm : List.of("c-001", "c-002")) {
      assertThat(run(vm, "pidof writer")).isEqualTo(run("gold", "pidof writer"));
      assertThat(Long.parseLong(run(vm, "date +%s")))
          .isGreaterThan(Instant.now().getEpochSecond() - 10);
      List<String> own = run(vm, IDENTITY).lines().toList();
      assertThat(own.getFirst()).isEqualTo(vm);
      assertThat(vms.virsh("dumpxml --inactive " + vm))
          .contains(own.getLast())
          .doesNotContain("<link");
      assertThat(vms.virsh("domifaddr " + vm)).contains(address(vm));
      values.addAll(own);
      values.add(address(vm));
    }
    assertThat(values).hasSize(15).doesNotHaveDuplicates();
    assertThat(run("gold", IDENTITY)).isEqualTo(original);

    String address = address("c-001");
    run("c-001", "touch /wrecked");
    vms.ok("vm stop c-001 --force");
    assertThat(vms.fails("vm resume c-001")).contains("have changed", "vm reset c-001 --resume");
    assertThat(vms.ok("vm reset c-001 --resume")).contains("at gold@warm, resumed");
    assertThat(run("c-001", "[ ! -e /wrecked ]; hostname")).isEqualTo("c-001");
    assertThat(address("c-001")).isEqualTo(address);

    assertThat(vms.fails("vm reset c-002 --resume --yes --to gold@cold")).contains("no memory");
    assertThat(vms.fails("vm reset c-002 --resume --yes --exclude vdb")).contains("cannot resume");
    vms.virsh("setmaxmem c-002 256M --config");
    assertThat(vms.fails("vm reset c-002 --resume --yes")).contains("does not fit");
    daemon.console("gold").awaitProgress();
    assertThat(vms.isOff("c-002")).isFalse();
    vms.ok("vm stop c-002 --force");
    assertThat(GuestNumbers.requireWhole(vms.host.folder, vms.files("c-002").toArray(Path[]::new)))
        .isPositive();
  }

  /// The hook sees the guest as it is before its connection.
  @Test
  void aCloneIsDisconnectedUntilItHasItsIdentity() throws IOException {
    setHook(
        "ip link set eth0 up; cat /sys/class/net/eth0/carrier >/carrier; od -An -N16 -tx1"
            + " /dev/urandom >/random; (sleep 900 &); echo no $1; [ $1 != c-002 ]");
    String output = vms.fails("vm clone gold c --resume --count 2");
    run("gold", "rm " + HOOK);

    assertThat(output)
        .contains(
            "'c-002' runs disconnected",
            HOOK + " has failed with status 1: no c-002",
            "vm reset c-002 --resume --to")
        .doesNotContain("'c-001'");
    assertThat(run("c-001", "cat /carrier")).isEqualTo("0");
    assertThat(run("c-001", "cat /random")).isNotEqualTo(run("c-002", "cat /random"));
    assertThat(address("c-001")).isNotEqualTo(address("gold"));
    assertThat(run("c-002", "cat /sys/class/net/eth0/carrier")).isEqualTo("0");
    assertThat(vms.virsh("domiflist c-002")).doesNotContain("lan");
    assertThat(vms.virsh("dumpxml --inactive c-002")).contains("<link state='down'/>");

    assertThat(vms.fails("vm snapshot c-002@failed --memory")).contains("its own network cards");

    vms.ok("vm reset c-002 --resume --yes --to gold@warm");
    assertThat(address("c-002")).isNotEqualTo(address("gold"));
  }

  @Test
  void aStaticAddressNeedsAHookOrNoNetwork() throws IOException {
    String file = "/etc/network/lan";
    String stanza = "printf 'iface eth1 inet manual\\n up ip address add %s dev eth1\\n' >%s";
    run("gold", stanza.formatted(address("gold"), file));
    run("gold", "echo source " + file + " >>/etc/network/interfaces");
    vms.ok("vm snapshot gold@static --memory");
    setHook("rm " + file + "; touch " + file);
    vms.ok("vm snapshot gold@hooked --memory");
    run(
        "gold",
        "rm " + HOOK + "; printf 'iface eth1 inet static\\n address 192.0.2.9/24\\n' >" + file);
    vms.ok("vm snapshot gold@unused --memory");
    run("gold", "sed -i /^source/d /etc/network/interfaces");

    assertThat(vms.fails("vm clone gold@static c1 --resume"))
        .contains("static address", address("gold"));
    assertThat(vms.fails("vm clone gold@unused c0 --resume"))
        .contains("static address", "192.0.2.9");
    vms.ok("vm delete c0,c1 --force --yes");
    vms.ok("vm clone gold@static c2 --resume --network none");
    assertThat(run("c2", "hostname; ls /sys/class/net").lines()).containsExactly("c2", "lo");
    vms.ok("vm clone gold@hooked c3 --resume --network lab");
    assertThat(address("c3")).startsWith("198.51.100.");
  }

  @Test
  void aCloneThatWaitsForItsMemoryCannotBootConnected() throws IOException {
    try (Varve varve = Varve.open(vms.host.config())) {
      Internals.of(varve)
          .templates()
          .clone(
              "gold", "warm", List.of("c"), false, VmTemplates.Setup.EXACT_COPY.withResume(true));
    }
    assertThat(vms.virsh("dumpxml c")).contains("<link state='down'/>");
  }

  @Test
  void refusesBeforeItCreatesAnything() throws IOException {
    String share =
        "<filesystem><source dir='%s'/><target dir='share'/><readonly/></filesystem>"
            .formatted(vms.host.folder);
    vms.define(VirtInstall.BIOS, "sharing", vms.disks("sharing") + share);
    vms.define(VirtInstall.BIOS, "mute", vms.disks("mute") + "<interface type='user'/>");
    vms.virsh("start sharing --paused");

    assertThat(vms.fails("vm clone gold@cold c --resume")).contains("no memory");
    assertThat(vms.fails("vm clone gold@warm c --resume --count 9999")).contains("MiB available");
    assertThat(vms.fails("vm clone gold@warm c --resume --full")).contains("only a fast clone");
    assertThat(vms.fails("vm clone gold@warm c --resume --sysprep")).contains("does not boot");
    assertThat(vms.fails("vm clone gold@warm cé --resume")).contains("host name");
    assertThat(vms.fails("vm clone %s c --resume --adopt".formatted(vms.address("sharing"))))
        .contains("a shared folder");
    String mute = "vm clone %s c --resume --adopt".formatted(vms.address("mute"));
    assertThat(vms.fails(mute)).contains("is off");
    vms.virsh("start mute --paused");
    assertThat(vms.fails(mute)).contains("no channel for a guest agent");
    assertThat(vms.ok("disk list").lines().map(line -> line.split(" ", 2)[0]))
        .noneMatch(name -> name.matches(".*/(c|mute|sharing).*"));
    assertThat(names()).containsExactlyInAnyOrder("gold", "mute", "sharing");

    assertThat(vms.host.cli.ok((mute + " --network none").split(" ")).err())
        .contains("may keep its original's identity");
    assertThat(vms.virsh("domstate c")).contains("running");
  }
}
