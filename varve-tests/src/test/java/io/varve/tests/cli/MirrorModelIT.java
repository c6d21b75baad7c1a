// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.VarveException;
import io.varve.testkit.GuestConsole;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.SeededTest;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Pulls among everything that other tools and crashes do to a domain. `-Dvarve.pulls=100` makes it
/// a long run.
@Tag("libvirt")
class MirrorModelIT {
  private enum Event {
    NOTHING,
    DISCARD,
    RESIZE,
    POWER,
    OFFLINE_WRITE,
    REDEFINE,
    EXTERNAL_SNAPSHOT,
    REVERT,
    BITMAPS,
    ABORT,
    KILL_VARVE,
    KILL_LIBVIRT,
    KILL_QEMU
  }

  private static final int PULLS = Integer.getInteger("varve.pulls", Event.values().length);

  private static LibvirtDaemon daemon;
  private MirrorBed bed;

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
  void createHost() throws IOException {
    bed = new MirrorBed(daemon);
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  @SeededTest
  void eachSnapshotEqualsTheDisksOfItsInstant(RandomGenerator random) throws IOException {
    bed.define("web");
    bed.virsh("start web --paused");
    bed.protect("web", "--bitmaps");
    List<Event> events = new ArrayList<>();
    Deque<List<byte[]>> kept = new ArrayDeque<>();
    for (int pull = 0; pull < PULLS; pull++) {
      if (events.isEmpty()) {
        events.addAll(List.of(Event.values()));
        Collections.shuffle(events, random);
      }
      Event event = events.removeLast();
      if (bed.isOff("web")) {
        bed.virsh("start web --paused");
      }
      bed.write("web");
      apply(event, pull, random);
      kept.add(bed.contents("web"));
      System.out.printf("pull %d after %s: %s%n", pull, event, bed.pull("web", "s" + pull));
      if (kept.size() > 3) {
        bed.assertStored("p/web", "s" + (pull - 3), kept.remove());
        bed.ok("vm delete web@s%d --yes --grace none".formatted(pull - 3));
      }
    }
    assertThat(bed.ok("vm show web")).doesNotContain("killed");
    bed.ok("doctor");
  }

  private void apply(Event event, int pull, RandomGenerator random) throws IOException {
    switch (event) {
      case NOTHING -> {}
      case DISCARD ->
          bed.io(
              "web",
              "%s %dk 520k"
                  .formatted(
                      random.nextBoolean() ? "discard" : "write -z", 4 * random.nextInt(800)));
      case RESIZE ->
          bed.virsh(
              "blockresize web vd%s %d"
                  .formatted(random.nextBoolean() ? "a" : "b", 4100 + 4 * random.nextInt(2000)));
      case POWER -> bed.virsh("destroy web");
      case OFFLINE_WRITE -> {
        bed.virsh("destroy web");
        bed.write("web");
        bed.virsh("start web --paused");
      }
      case REDEFINE -> {
        String xml = bed.host.libvirt.stored("web");
        bed.virsh("undefine web --snapshots-metadata");
        bed.host.libvirt.store(xml);
      }
      case EXTERNAL_SNAPSHOT ->
          bed.virsh(
              "snapshot-create-as web e%d --disk-only --diskspec vdb,snapshot=no".formatted(pull));
      case REVERT -> revert(pull);
      case BITMAPS -> {
        bed.ok("vm protect web --no-bitmaps");
        bed.pull("web", "full" + pull);
        bed.ok("vm protect web --bitmaps");
      }
      case ABORT -> interrupt(random, () -> daemon.virsh("domjobabort web"));
      case KILL_VARVE ->
          bed.killPull(
              "web",
              List.of("instant", "copy", "verify", "snapshot").get(random.nextInt(4)),
              false);
      case KILL_LIBVIRT -> interrupt(random, daemon::restart);
      case KILL_QEMU -> {
        long qemu =
            Long.parseLong(
                Files.readString(daemon.images().resolveSibling("run/libvirt/qemu/run/web.pid"))
                    .strip());
        ProcessHandle process = ProcessHandle.of(qemu).orElseThrow();
        interrupt(
            random,
            () -> {
              process.destroyForcibly();
              daemon.virsh("destroy web");
            });
        bed.virsh("start web --paused");
      }
    }
  }

  /// libvirt takes no internal snapshot of a domain with a raw disk, so this uses `qemu-img`.
  private void revert(int pull) throws IOException {
    Path top = bed.files("web").getFirst();
    bed.virsh("destroy web");
    QemuTools.require().snapshot(top, "-c", "inside");
    bed.virsh("start web --paused");
    bed.write("web");
    bed.pull("web", "reverted" + pull);
    bed.virsh("destroy web");
    // QEMU refuses the revert of an image that has a bitmap.
    bed.ok("vm protect web --no-bitmaps");
    QemuTools.require().snapshot(top, "-a", "inside");
    bed.ok("vm protect web --bitmaps");
    QemuTools.require().snapshot(top, "-d", "inside");
    bed.virsh("start web --paused");
  }

  private void interrupt(RandomGenerator random, Closeable fault) throws IOException {
    String step = random.nextBoolean() ? "copy" : "verify";
    assertThatThrownBy(() -> bed.pull("web", "killed", step, fault))
        .isInstanceOf(VarveException.class)
        .hasMessageNotContaining("internal error: java");
    bed.awaitWatchdog("web");
  }

  @Test
  @Tag("guest")
  void aWritingGuestIsQuiescedAndSurvivesAKill() throws IOException {
    Path raw = bed.image("b.raw", "-f raw %s 32M");
    daemon.defineGuest(
        "web", "files=1 ring=256 life=3600", bed.image("a.qcow2", "-f qcow2 %s 32M"), raw);
    bed.host.libvirt.store(
        bed.host
            .libvirt
            .stored("web")
            .replaceFirst("'qcow2'(/>\\s*<source file='[^']*raw')", "'raw'$1"));
    bed.virsh("start web");
    GuestConsole console = daemon.console("web");
    console.awaitProgress();
    bed.protect("web", "--bitmaps --quiesce");
    assertThat(bed.ok("vm show web")).contains("quiesced");
    bed.killPull("web", "instant", true);
    long last = 0;
    for (int pull = 0; pull < Integer.getInteger("varve.pulls", 3); pull++) {
      console.awaitProgress();
      bed.ok("vm snapshot web@s" + pull + (pull % 2 == 0 ? "" : " --quiesce"));
      long number =
          GuestNumbers.requireWhole(
              bed.host.folder,
              bed.host.snapshotFile("p/web@s" + pull),
              bed.host.snapshotFile("p/web-vdb@s" + pull));
      assertThat(number).isGreaterThan(last);
      last = number;
    }
    assertThat(console.file()).content().doesNotContain("lost number", "I/O error");
  }
}
