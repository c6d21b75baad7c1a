// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.VarveException;
import io.varve.testkit.GuestConsole;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.SeededTest;
import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.random.RandomGenerator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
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
    KILL_QEMU,
    MIGRATE,
    NEW_UUID,
    RENAME,
    DISK_COMES_OR_GOES,
    DISK_COMES_AND_GOES,
    FULL
  }

  private static final int PULLS = Integer.getInteger("varve.pulls", Event.values().length);

  /// A short run restores only after the events that change where the VM or its disks are.
  private static final boolean LONG = PULLS > Event.values().length;

  private static LibvirtDaemon daemon;
  private static LibvirtDaemon otherHost;
  private MirrorBed bed;
  private ScratchFileSystem small;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.startWithoutHook();
    otherHost = LibvirtDaemon.startWithoutHook();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    try (LibvirtDaemon _ = otherHost) {
      if (daemon != null) {
        daemon.close();
      }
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
    small = ScratchFileSystem.tmpfs(bed.host.folder, 256 << 20);
    bed.host.atEnd(small);
    bed.host.atEnd(() -> daemon.virsh("destroy web"));
    bed.host.repository();
    bed.ok("pool create small " + small.root() + "/pool");
    LibvirtDaemon.give(small.root().resolve("pool/layers"));
    bed.ok(
        "vm protect %s --leave-disks --pool small --keep 3d --bitmaps --to repo::store"
            .formatted(bed.address("web")));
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
      if (LONG || event.compareTo(Event.MIGRATE) >= 0) {
        assertRestores(kept.getLast());
      } else if (pull % 3 == 0) {
        // The last snapshot that was sent is held, and cannot be deleted.
        bed.ok("upkeep");
      }
      if (kept.size() > 3) {
        bed.assertStored("small/web", "s" + (pull - 3), kept.remove());
        bed.ok("vm delete web@s%d --yes --grace none".formatted(pull - 3));
      }
    }
    assertThat(bed.ok("vm show web")).doesNotContain("killed");
    bed.ok("doctor");
  }

  /// A snapshot that upkeep takes is checked too.
  private void assertRestores(List<byte[]> pulled) throws IOException {
    Matcher taken = Pattern.compile("took @(auto-\\S+)").matcher(bed.ok("upkeep"));
    List<byte[]> expected = pulled;
    if (taken.find()) {
      expected = bed.contents("web");
      bed.assertStored("small/web", taken.group(1), expected);
    }
    assertThat(bed.problems()).isEmpty();
    bed.ok("vm restore repo::store/web --pool p --as drill --libvirt " + daemon.uri());
    bed.virsh("start drill --paused; destroy drill");
    MirrorBed.assertEqual(bed.contents("drill"), expected);
    bed.ok("vm delete drill --undefine --yes --grace none");
  }

  /// The next scheduled snapshot fails for this reason, and no other one is lost.
  private void assertReported(String reason) {
    String before = bed.ok("snapshot list -H small/web").replaceAll("(?m)^(\\S+\\t\\S+).*", "$1");
    bed.host.passHours(24);
    assertThat(bed.fails("upkeep")).contains(reason);
    assertThat(bed.problems()).hasSize(1);
    assertThat(bed.ok("snapshot list -H small/web").replaceAll("(?m)^(\\S+\\t\\S+).*", "$1"))
        .isEqualTo(before);
  }

  private void addOrRemoveDisk(int pull) throws IOException {
    bed.virsh("destroy web");
    if (bed.files("web").size() == 3) {
      bed.virsh("detach-disk web vdc --config");
      bed.pull("web", "without" + pull);
      assertThat(bed.problems()).hasSize(1);
      bed.ok("vm protect web --forget-disk small/web-vdc");
    } else {
      String disk = MirrorBed.disk(bed.image("added-" + pull + ".raw", "-f raw %s 4M"), "vdc");
      bed.edit("web", xml -> xml.replace("</devices>", disk + "</devices>"));
    }
    bed.virsh("start web --paused");
  }

  private void fill(int pull, RandomGenerator random) throws IOException {
    bed.io("web", "write -P %d 0 4M".formatted(201 + pull % 50));
    if (random.nextBoolean()) {
      bed.virsh("destroy web");
    }
    File space = small.root().toFile();
    long free = space.getTotalSpace() * 11 / 100 + (3 << 20);
    Path guests =
        Files.write(
            small.root().resolve("guests"), new byte[(int) (space.getUsableSpace() - free)]);
    assertReported("too little free space");
    assertThat(space.getUsableSpace()).isGreaterThan(free - (1 << 20));
    Files.delete(guests);
  }

  private void apply(Event event, int pull, RandomGenerator random) throws IOException {
    switch (event) {
      case NOTHING -> {}
      case MIGRATE -> {
        MirrorBed.migrate("web", daemon, otherHost);
        assertReported("migrated");
        MirrorBed.migrate("web", otherHost, daemon);
      }
      case NEW_UUID -> {
        bed.virsh("destroy web");
        bed.renewUuid("web");
        bed.virsh("start web --paused");
      }
      case RENAME -> {
        bed.virsh("destroy web");
        String xml = bed.host.libvirt.stored("web");
        bed.virsh("undefine web --snapshots-metadata");
        bed.host.libvirt.store(xml);
        bed.virsh("domrename web shop");
        bed.write("shop");
        bed.ok("vm snapshot shop@renamed" + pull);
        bed.assertStored("small/shop", "renamed" + pull, bed.contents("shop"));
        bed.virsh("domrename shop web");
        bed.ok("vm list");
      }
      case DISK_COMES_OR_GOES -> addOrRemoveDisk(pull);
      case DISK_COMES_AND_GOES -> {
        addOrRemoveDisk(pull);
        bed.pull("web", "between" + pull);
        addOrRemoveDisk(pull);
      }
      case FULL -> fill(pull, random);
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

    QemuTools.require().snapshot(top, "-a", "inside");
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
