// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.vm.ResetVm;
import io.varve.api.vm.VmOperations;
import io.varve.engine.CloneLifecycle;
import io.varve.engine.Varve;
import io.varve.engine.model.VmCloneSpec;
import io.varve.engine.model.VmResetSpec;
import io.varve.engine.view.VmOrigin;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// `vm reset` on clones with two disks.
@Tag("libvirt")
class CloneResetIT {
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

  private List<byte[]> version(String name) throws IOException {
    vms.write("gold");
    vms.ok("vm snapshot gold@%s -m about-%<s".formatted(name));
    return vms.contents("gold");
  }

  private int depth(String vm) throws IOException {
    return QemuTools.require()
            .img("info", "--backing-chain", vms.files(vm).getLast().toString())
            .out()
            .split("(?m)^image:", -1)
            .length
        - 1;
  }

  private void assertSound(String vm) throws IOException {
    for (Path file : vms.files(vm)) {
      QemuTools.require().img("check", "-U", file.toString()).ok();
    }
    vms.ok("doctor");
  }

  @Test
  void aRunningCloneReturnsToItsStartAndTheResetCanBeUndone() throws IOException {
    List<byte[]> first = version("v1");
    vms.ok("vm clone gold@v1 alice --start --cloud-init /dev/null");
    version("v2");
    vms.virsh("destroy alice");
    vms.ok("disk write alice 0 --pattern 0x31 --length 4K");
    vms.ok("vm snapshot alice@mine");
    vms.ok("disk write alice 0 --pattern 0x32 --length 4K");
    vms.virsh("start alice");
    List<byte[]> wrecked = vms.contents("alice");
    String definition = vms.host.libvirt.settings("alice");

    assertThat(vms.fails("vm reset alice")).contains("--yes");
    assertThat(vms.ok("vm reset alice --dry-run")).contains("gold@v1", "restart");
    MirrorBed.assertEqual(vms.contents("alice"), wrecked);
    String output = vms.ok("vm reset alice --yes");

    assertThat(output).contains("at gold@v1, running", "kept: p/alice-seed");
    assertThat(vms.isOff("alice")).isFalse();
    MirrorBed.assertEqual(
        vms.contents("alice"), List.of(first.get(0), first.get(1), wrecked.get(2)));
    assertThat(vms.host.libvirt.settings("alice")).isEqualTo(definition);
    assertThat(vms.ok("vm show alice")).contains("@mine", "clone of gold@v1, outdated");

    vms.follow(output.strip() + " --yes", "to undo");
    MirrorBed.assertEqual(vms.contents("alice"), wrecked);
    vms.virsh("destroy alice");
    assertSound("alice");
  }

  @Test
  void allClonesMoveToANewVersionAndTheOldOneIsFreed() throws IOException {
    version("v1");
    vms.ok("vm clone gold@v1 dev -n 2");
    vms.write("dev-001");
    byte[] data = vms.contents("dev-001").get(1);
    vms.ok("vm protect dev-002 --keep 7d --to other --to repo::usb");
    List<byte[]> next = version("v2");
    assertThat(vms.ok("vm show gold"))
        .contains("@v1: about-v1; clones: dev-001, dev-002", "@v2: about-v2");

    vms.ok("vm reset dev-001 --to gold@v2 --exclude vdb");
    MirrorBed.assertEqual(vms.contents("dev-001"), List.of(next.get(0), data));
    vms.ok("vm clone gold@v2 job --expires 1h");
    assertThat(vms.ok("vm reset --all --to gold@v2")).doesNotContain("job");
    vms.ok("vm delete job --yes");
    MirrorBed.assertEqual(vms.contents("dev-001"), List.of(next.get(0), data));

    MirrorBed.assertEqual(vms.contents("dev-002"), next);
    assertThat(vms.ok("vm list"))
        .contains("template of 2 clones", "gold@v2, newest")
        .doesNotContain("outdated");
    vms.write("dev-002");
    bed.night();
    bed.assertNewestIsCurrent("usb", "dev-002");
    vms.write("dev-001");
    vms.ok("vm reset dev-001 --to gold@v2 --exclude none --discard --yes");
    MirrorBed.assertEqual(vms.contents("dev-001"), next);

    vms.ok("vm delete dev-002 --yes --grace none");
    bed.night();
    int depth = depth("dev-001");
    vms.ok("vm delete gold@v1 --yes");
    assertThat(depth("dev-001")).isEqualTo(depth - 1);
    assertSound("dev-001");
  }

  @Test
  void anUndoneMoveLeavesTheCloneOnItsFormerVersion() throws IOException {
    List<byte[]> first = version("v1");
    vms.ok("vm clone gold@v1 alice");
    version("v2");

    vms.follow(vms.ok("vm reset alice --to gold@v2"), "to undo");
    vms.write("alice");

    assertThat(vms.ok("vm revert alice@v1")).contains("at gold@v1");
    MirrorBed.assertEqual(vms.contents("alice"), first);
  }

  @Test
  void aCloneThatHasAbsorbedItsVersionIsNotResetToTheOneBeneath() throws IOException {
    version("v1");
    version("v2");
    vms.ok("vm clone gold@v2 alice");
    vms.ok("vm revert gold@v1 --discard --yes");
    vms.ok("vm delete gold@v2 --yes");
    List<byte[]> before = vms.contents("alice");

    assertThat(vms.fails("vm reset alice --yes")).contains("--to TEMPLATE@SNAPSHOT");
    MirrorBed.assertEqual(vms.contents("alice"), before);
    vms.ok("vm reset alice --to gold@v1");
    MirrorBed.assertEqual(vms.contents("alice"), vms.contents("gold"));
  }

  @Test
  void refusesBeforeItStopsAnyGuest() throws IOException {
    version("v1");
    vms.ok("vm clone gold@v1 alice --start");
    vms.ok("vm clone gold@v1 copy --full");
    vms.define("stranger");
    vms.ok("vm adopt %s --pool p".formatted(vms.address("stranger")));
    vms.ok("vm snapshot stranger@v1");
    long process = bed.qemuPid("alice");

    assertThat(vms.fails("vm reset alice,copy --yes")).contains("'copy' is not a fast clone");
    assertThat(vms.fails("vm reset gold --yes")).contains("not a fast clone");
    assertThat(vms.fails("vm reset alice --to stranger@v1 --yes"))
        .contains("no disk that is a fast clone");
    assertThat(vms.fails("vm reset alice --exclude vdx --yes")).contains("vdx");
    assertThat(vms.fails("vm reset alice --to gold@v9 --yes")).contains("v9");
    assertThat(bed.qemuPid("alice")).isEqualTo(process);
  }

  @Test
  void aJavaProgramClonesAndResets() throws IOException {
    List<byte[]> first = version("v1");
    try (Varve varve = Varve.open(vms.host.config())) {
      CloneLifecycle clones = varve.vms().lifecycle();
      Instant expires = Instant.now().plus(Duration.ofDays(3)).truncatedTo(ChronoUnit.SECONDS);
      clones.create(
          "gold", "v1", List.of("alice"), new VmCloneSpec(false, expires, VmCloneSpec.NO_NETWORK));
      vms.write("alice");

      assertThat(clones.reset("alice", VmResetSpec.PLAIN).undo().isNew()).isTrue();
      assertThat(clones.origins())
          .containsOnly(Map.entry("alice", new VmOrigin("gold", "v1", true, true, expires)));
    }
    MirrorBed.assertEqual(vms.contents("alice"), first);
  }

  @Test
  void theUefiVariablesReturnToo() throws IOException {
    vms.define(VirtInstall.UEFI, "efi");
    vms.virsh("start efi --paused; destroy efi");
    vms.ok("vm snapshot %s@v1 --adopt".formatted(vms.address("efi")));
    vms.ok("vm clone efi@v1 alice");
    byte[] variables = Files.readAllBytes(daemon.variables("alice"));
    byte[] changed = variables.clone();
    changed[changed.length - 1] ^= 1;
    Files.write(daemon.variables("alice"), changed);
    vms.write("alice");

    String output = vms.ok("vm reset alice");

    assertThat(daemon.variables("alice")).hasBinaryContent(variables);
    vms.follow(output, "to undo");
    assertThat(daemon.variables("alice")).hasBinaryContent(changed);
  }

  @ParameterizedTest
  @ValueSource(strings = {"overlay", "keep"})
  void aKilledResetLeavesAllDisksOnOneVersion(String step) throws IOException {
    version("v1");
    vms.ok("vm clone gold@v1 alice");
    vms.write("alice");
    List<byte[]> before = vms.contents("alice");
    List<byte[]> next = version("v2");

    bed.kill(
        "snapshot-revert",
        step,
        1,
        VmOperations.RESET,
        new ResetVm("alice", "gold@v2", null, "kept", false, false));
    vms.ok("vm start alice");

    boolean moved = vms.ok("vm show alice").contains("clone of gold@v2");
    MirrorBed.assertEqual(vms.contents("alice"), moved ? next : before);
    vms.ok("vm reset alice --to gold@v2 --yes");
    MirrorBed.assertEqual(vms.contents("alice"), next);
    vms.virsh("destroy alice");
    assertSound("alice");
  }
}
