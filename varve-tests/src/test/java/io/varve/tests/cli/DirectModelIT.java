// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.testkit.GuestConsole;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.SeededTest;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Direct backups among everything that other tools and crashes do to a domain.
/// `-Dvarve.backups=100` makes it a long run.
@Tag("libvirt")
class DirectModelIT {
  /// Those up to `CHECKPOINT` leave the tracking intact.
  private enum Event {
    NOTHING,
    DISCARD,
    KILL_VARVE,
    ABORT,
    RESTART_LIBVIRT,
    ABSENT_DRIVE,
    CHECKPOINT,
    RESIZE,
    SHRINK_AND_GROW,
    POWER,
    OFFLINE_WRITE,
    EXTERNAL_SNAPSHOT,
    COMMIT,
    BLOCK_COPY,
    REVERT,
    KILL_QEMU,
    MIGRATE
  }

  private static final int BACKUPS = Integer.getInteger("varve.backups", Event.values().length);

  private static LibvirtDaemon daemon;
  private DirectBed bed;
  private MirrorBed vms;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.startWithoutHook();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createHost() throws IOException {
    bed = new DirectBed(daemon);
    vms = bed.vms;
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  @SeededTest
  void eachBackupEqualsTheDisksOfItsInstant(RandomGenerator random) throws IOException {
    vms.define("web");
    vms.io("web", "write -P 201 0 4M");
    vms.virsh("start web --paused");
    bed.addRepository("second");
    bed.protect("web", "--to repo::second --away 14d");
    List<Event> events = new ArrayList<>();
    for (int number = 0; number < BACKUPS; number++) {
      if (events.isEmpty()) {
        events.addAll(List.of(Event.values()));
        Collections.shuffle(events, random);
      }
      Event event = events.removeLast();
      boolean wasOff = vms.isOff("web");
      if (wasOff) {
        vms.virsh("start web --paused");
      }
      vms.write("web");
      System.out.printf("backup %d follows %s%n", number, event);
      apply(event, number, random);
      String notes = bed.backUp("web", "s" + number, number % 2 == 0 ? "usb" : "second");

      if (!wasOff && event.compareTo(Event.CHECKPOINT) <= 0) {
        assertThat(notes).as("after %s", event).doesNotContain("read in full");
      }
    }
    vms.ok("upkeep");
    // The nightly check has had nothing to repair.
    assertThat(vms.problems()).isEmpty();
    assertThat(bed.names("usb", "web")).doesNotContain("killed");
    bed.restic("second").run("check", "--no-lock", "--read-data").ok();
  }

  private void apply(Event event, int number, RandomGenerator random) throws IOException {
    switch (event) {
      case NOTHING -> {}
      case DISCARD ->
          vms.io(
              "web",
              "%s %dk 520k"
                  .formatted(
                      random.nextBoolean() ? "discard" : "write -z", 4 * random.nextInt(800)));
      case KILL_VARVE -> {
        bed.killBackup("web", random.nextBoolean() ? "instant" : "read", 1);
        vms.write("web");
      }
      case ABORT -> interrupt(() -> daemon.virsh("domjobabort web"));
      case RESTART_LIBVIRT -> interrupt(daemon::restart);
      case ABSENT_DRIVE -> {
        bed.host.hide(bed.host.folder.resolve("second"));
        bed.backUp("web", "away" + number);
        bed.host.unhide();
      }
      case CHECKPOINT -> {
        vms.virsh("checkpoint-create-as web theirs --diskspec vda --diskspec vdb,checkpoint=no");
        bed.backUp("web", "checkpoint" + number);
        vms.virsh("checkpoint-delete web theirs");
      }
      case RESIZE ->
          vms.virsh(
              "blockresize web vd%s %d"
                  .formatted(random.nextBoolean() ? "a" : "b", 4100 + 4 * random.nextInt(2000)));
      case SHRINK_AND_GROW -> {
        vms.virsh(
            "blockresize web vdb %d; blockresize web vdb %d"
                .formatted(
                    4 + 4 * random.nextInt(900), Files.size(vms.files("web").getLast()) / 1024));
      }
      case POWER -> vms.virsh("destroy web");
      case OFFLINE_WRITE -> {
        vms.virsh("destroy web");
        vms.write("web");
        vms.virsh("start web --paused");
      }
      case EXTERNAL_SNAPSHOT -> addOverlay(number);
      case COMMIT -> {
        addOverlay(number);
        bed.backUp("web", "overlay" + number);
        vms.virsh("blockcommit web vda --active --shallow --wait --pivot");
      }
      case BLOCK_COPY -> copyImage(number);
      case REVERT -> {
        Path top = vms.files("web").getFirst();
        vms.virsh("destroy web");
        QemuTools.require().snapshot(top, "-c", "inside");
        vms.virsh("start web --paused");
        vms.write("web");
        bed.backUp("web", "reverted" + number);
        vms.virsh("destroy web");
        QemuTools.require().snapshot(top, "-a", "inside");
        QemuTools.require().snapshot(top, "-d", "inside");
        vms.virsh("start web --paused");
      }
      case KILL_QEMU -> {
        ProcessHandle qemu = ProcessHandle.of(bed.qemuPid("web")).orElseThrow();
        interrupt(() -> {
          qemu.destroyForcibly();
          daemon.virsh("destroy web");
        });
        vms.virsh("start web --paused");
      }
      case MIGRATE -> {
        try (LibvirtDaemon other = LibvirtDaemon.startWithoutHook()) {
          MirrorBed.migrate("web", daemon, other);
          assertThat(vms.fails("vm snapshot web@killed")).contains("migrated");
          MirrorBed.migrate("web", other, daemon);
        }
      }
    }
  }

  private void addOverlay(int number) throws IOException {
    vms.virsh(
        "snapshot-create-as web e%d --disk-only --no-metadata --diskspec vdb,snapshot=no"
            .formatted(number));
  }

  private void copyImage(int number) throws IOException {
    vms.virsh(
        "blockcopy web vdb %s/copy%d.raw --format raw --transient-job --wait --pivot"
            .formatted(bed.host.folder, number));
  }

  private void interrupt(Closeable fault) throws IOException {
    assertThatThrownBy(() -> bed.backUp("web", "killed", "read", DirectBed.atCall(1, fault)))
        .isInstanceOf(ApiException.class)
        .hasMessageNotContaining("internal error: java");
    vms.awaitWatchdog("web");
  }

  @Test
  @Tag("guest")
  void aWritingGuestIsQuiescedAndEachBackupIsOneInstant() throws IOException {
    daemon.defineGuest(
        "web",
        "files=1 ring=256 life=3600",
        vms.image("a.qcow2", "-f qcow2 %s 32M"),
        vms.image("b.qcow2", "-f qcow2 %s 32M"));
    vms.virsh("start web");
    GuestConsole console = daemon.console("web");
    console.awaitProgress();
    assertThat(bed.protect("web", "--quiesce")).doesNotContain("crash-consistent");
    long last = 0;
    for (int number = 0; number < Integer.getInteger("varve.backups", 3); number++) {
      console.awaitProgress();
      String option = List.of(" --no-quiesce", " --quiesce", "").get(number % 3);
      assertThat(vms.ok("vm snapshot web@s" + number + option))
          .contains(number % 3 == 0 ? "crash-consistent" : "quiesced:")
          .doesNotContain("read in full");
      List<Path> images = new ArrayList<>();
      for (byte[] disk : bed.restored("usb", "web", "s" + number)) {
        Path raw = Files.write(bed.host.folder.resolve("restored.raw"), disk);
        images.add(bed.host.folder.resolve("restored%d.qcow2".formatted(images.size())));
        QemuTools.require()
            .img("convert", "-O", "qcow2", raw.toString(), images.getLast().toString())
            .ok();
      }
      long reached =
          GuestNumbers.requireWhole(bed.host.folder, images.getFirst(), images.getLast());
      assertThat(reached).isGreaterThan(last);
      last = reached;
    }
    assertThat(console.file()).content().doesNotContain("lost number", "I/O error");
    assertThat(vms.problems()).isEmpty();
  }
}
