// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.vm.CloneVm;
import io.varve.api.vm.VmOperations;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Throwaway clones, and what they leave on their template.
@Tag("libvirt")
class CloneExpiryIT {
  private static LibvirtDaemon daemon;
  private DirectBed bed;
  private MirrorBed vms;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createTemplate() throws IOException {
    bed = new DirectBed(daemon);
    vms = bed.vms;
    vms.define("gold");
    vms.ok("vm adopt %s --pool p".formatted(vms.address("gold")));
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private List<String> domains() throws IOException {
    return vms.virsh("list --all --name").strip().lines().toList();
  }

  private List<String> snapshots(String vm) {
    return vms.host
        .cli
        .ok("vm", "show", vm, "--json")
        .json()
        .get("snapshots")
        .valueStream()
        .map(each -> each.get("name").asString())
        .filter(name -> !name.equals("adopted"))
        .toList();
  }

  private long layers() throws IOException {
    try (Stream<Path> files = Files.list(vms.files("gold").getFirst().getParent())) {
      return files.count();
    }
  }

  @Test
  void upkeepRemovesOnlyTheExpiredClonesAndTheRuleSkipsThem() throws IOException {
    long before = layers();
    vms.ok("vm clone gold ci -n 3 --expires 2h --start --cloud-init /dev/null");
    vms.virsh("managedsave ci-002");
    assertThat(vms.ok("vm set ci-003 --expires 5h")).contains("expires");
    assertThat(vms.fails("vm set gold --expires 1h")).contains("does not expire");
    assertThat(
            vms.ok(
                "vm protect --all --pool p --keep 7d --to repo::usb --dry-run --libvirt "
                    + daemon.uri()))
        .contains("is a clone that expires");
    assertThat(vms.ok("vm list")).contains("EXPIRES");

    vms.host.passHours(3);
    assertThat(vms.ok("upkeep --dry-run")).contains("would delete the expired clone");
    assertThat(domains()).hasSize(4);
    vms.ok("upkeep");
    assertThat(domains()).containsExactlyInAnyOrder("gold", "ci-003");

    vms.host.passHours(3);
    vms.ok("upkeep");
    assertThat(domains()).containsExactly("gold");
    assertThat(snapshots("gold")).isEmpty();
    assertThat(layers()).isLessThanOrEqualTo(before);
  }

  @Test
  void aCloneWithAnAddedDiskOrWithoutAnExpiryStays() throws IOException {
    vms.ok("vm clone gold ci -n 2 --expires 1h");
    vms.ok("vm set ci-001 --expires never");
    String disk = vms.host.libvirt.diskXml("data", "vdc");
    vms.edit("ci-002", xml -> xml.replace("</devices>", disk + "</devices>"));
    vms.host.passHours(2);

    String output = vms.fails("upkeep");

    assertThat(output).contains("ci-002", "p/data");
    assertThat(domains()).hasSize(3);
    vms.follow(output, "To keep it");
    vms.ok("upkeep");
  }

  @Test
  void aCloneThatWasGivenProtectionStays() throws IOException {
    vms.ok("vm clone gold ci --expires 1h");
    vms.ok("vm protect ci --keep 7d");
    vms.host.passHours(2);

    assertThat(vms.fails("upkeep")).contains("it is protected", "--expires never");
    assertThat(domains()).contains("ci");
  }

  @Test
  void aRecoveredCloneNoLongerExpires() throws IOException {
    vms.ok("vm clone gold ci --expires 1h");
    vms.ok("vm snapshot ci@evidence");
    vms.host.passHours(2);
    vms.ok("upkeep");
    assertThat(domains()).containsExactly("gold");

    vms.ok("vm define ci");
    vms.ok("upkeep");

    assertThat(snapshots("ci")).contains("evidence");
  }

  @Test
  void theSnapshotForClonesIsReusedAndGoesWithTheLast() throws IOException {
    vms.ok("vm clone gold ci-a --start");
    vms.ok("vm clone gold ci-b");
    assertThat(snapshots("gold")).hasSize(1);
    vms.edit(
        "gold",
        xml ->
            xml.replace("<os>", "<description>new</description><os>")
                .replaceFirst("<vcpu[^/]*/vcpu>", "<vcpu>2</vcpu>"));
    vms.ok("vm clone gold ci-c");
    vms.write("gold");
    vms.ok("vm clone gold other");
    assertThat(snapshots("gold")).hasSize(3);
    MirrorBed.assertEqual(vms.contents("other"), vms.contents("gold"));

    assertThat(vms.fails("vm delete ci-* --yes")).contains("--force");
    assertThat(vms.fails("vm delete other,gold --yes")).contains("'gold' is none");
    assertThat(domains()).hasSize(5);
    vms.ok("vm delete ci-* --force --yes");
    assertThat(snapshots("gold")).hasSize(1);
    vms.ok("vm clone gold production --full");
    vms.ok("vm delete * --yes");

    assertThat(domains()).containsExactly("gold", "production");
    assertThat(snapshots("gold")).isEmpty();
  }

  @Test
  void aTemplateWhoseCloneWasPromotedMatchesNoPattern() throws IOException {
    vms.ok("vm snapshot gold@v1");
    vms.ok("vm clone gold@v1 next");
    vms.ok("clone promote p/next");

    assertThat(vms.fails("vm delete g* --yes")).contains("no clone matches");
  }

  @ParameterizedTest
  @ValueSource(strings = {"disk", "register", "origin"})
  void aKilledCloneLeavesNothingOnceItHasExpired(String step) throws IOException {
    long before = layers();
    bed.kill(
        "vm-clone",
        step,
        1,
        VmOperations.CLONE,
        CloneVm.of("gold", null, "ci")
            .expires(Instant.now().plus(Duration.ofDays(3)).toString())
            .build());

    vms.host.passHours(96);
    vms.ok("upkeep");

    assertThat(domains()).containsExactly("gold");
    assertThat(layers()).isLessThanOrEqualTo(before);
  }

  @Test
  void aGuestWithoutCloudInitGetsNoSeed() throws IOException {
    Path tree = vms.host.folder.resolve("tree");
    FindingBed.shell(
        "mkdir -p %s && cd %<s && mkdir -p etc usr/bin && touch etc/os-release usr/bin/env"
            .formatted(tree));
    String format =
        "mke2fs -q -F -t ext4 -d %1$s %1$s.raw 4M && qemu-img convert -n -f raw -O qcow2 %1$s.raw"
            + " %2$s";
    FindingBed.shell(format.formatted(tree, vms.files("gold").getFirst()));

    assertThat(vms.fails("vm clone gold web --cloud-init /dev/null"))
        .contains("no cloud-init", "--sysprep");
    assertThat(snapshots("gold")).isEmpty();

    Files.createFile(tree.resolve("usr/bin/cloud-init"));
    FindingBed.shell(format.formatted(tree, vms.files("gold").getFirst()));
    vms.ok("vm clone gold web --cloud-init /dev/null");
  }
}
