// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.testkit.Extended;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.time.format.DateTimeFormatter;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// `--keep 24h,7d,4w` runs hourly for five weeks under a libvirt that starts only 25 layers, with a
/// replica and a repository. The VM runs on the first day and on the last. Use
/// `dev/with-libvirt-backports`; `-Dvarve.days=N` shortens the test, and `-Dvarve.stride=3` runs
/// upkeep only every third hour while the VM is off.
@Tag("libvirt")
class FiveWeeksIT {
  private static final int HOURS = 24 * Integer.getInteger("varve.days", 35);
  private static final int STRIDE = Integer.getInteger("varve.stride", 1);
  private static final int CELL = 64 << 10;
  private static final int CELLS = 16;
  private static final DateTimeFormatter NAME =
      DateTimeFormatter.ofPattern("'auto-'yyyy-MM-dd-HHmm");

  /// A Monday.
  private static final LocalDateTime START = LocalDateTime.parse("2027-01-04T00:05:00");

  private volatile int hour;
  private LibvirtBed bed;
  private Cli cli;

  private Cli.Result ok(String command) {
    Cli.Result result = cli.run(command.split(" "));
    assertThat(result.code())
        .as("hour %d, %s: %s%s", hour, command, result.out(), result.err())
        .isZero();
    return result;
  }

  @Test
  @Extended
  void everyRetainedStateCanBeRestored() throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        LibvirtBed opened = new LibvirtBed(daemon)) {
      bed = opened;
      assumeTrue(bed.virsh("--version").startsWith("11."), "it needs libvirt 11");
      protect();
      for (int next = 1; next < HOURS; next++) {
        passHour(next);
      }
      // The replica's retention precedes the transfer.
      ok("upkeep");
      assertHistory();
    }
  }

  private void protect() throws IOException {
    cli =
        new Cli(
            bed.folder.resolve("home"),
            Map.of(),
            () -> START.plusHours(hour).atZone(ZoneId.systemDefault()).toInstant());
    LibvirtDaemon.give(bed.folder.resolve("pool/layers"));
    bed.define("web", "<devices>" + bed.diskXml("web", "vda") + "</devices>");
    Path password = Files.writeString(bed.folder.resolve("password"), "secret");
    ok("pool create vault " + bed.folder.resolve("vault"));
    ok("repo add offsite %s/offsite --password-file %s".formatted(bed.folder, password));
    assertThat(cli.run("vm", "protect", "web", "--keep", "24h,7d,4w").err())
        .contains("more than 25", "--to");
    assertThat(
            ok("vm protect web --keep 24h,7d,4w --to vault --to repo::offsite --dest-keep"
                    + " 24h,7d,4w")
                .out())
        .contains("the VM keeps the newest 20", "vault keeps 24 hourly, 7 daily and 4 weekly");
  }

  private static boolean runsAt(int hour) {
    return hour > 0 && (hour < 24 || hour >= HOURS - 24);
  }

  private static int valueAt(int hour) {
    return hour % 251 + 1;
  }

  private void passHour(int next) throws IOException {
    hour = next;
    boolean runs = runsAt(next);
    if (runs && !runsAt(next - 1)) {
      bed.start("web");
    } else if (!runs && runsAt(next - 1)) {
      bed.virsh("destroy", "web");
    }
    int offset = next % CELLS * CELL;
    if (runs) {
      bed.virsh(
          "qemu-monitor-command",
          "web",
          "--hmp",
          "qemu-io -d virtio-disk0/virtio-backend \"write -P %d %d 64k\""
              .formatted(valueAt(next), offset));
    } else {
      ok("disk write p/web %d --pattern 0x%02x --length 64K".formatted(offset, valueAt(next)));
    }
    if (runs || (next + 1) % STRIDE == 0) {
      assertThat(ok("upkeep").err()).doesNotContain("layers");
    }
    if (next % 24 == 23) {
      assertThat(ok("status").out()).doesNotContain("layers", "retention");
      System.out.println("day " + (next + 1) / 24);
    }
  }

  private static byte[] contentAt(int hour) {
    byte[] content = new byte[CELLS * CELL];
    for (int each = Math.max(1, hour - CELLS); each <= hour; each++) {
      int offset = each % CELLS * CELL;
      Arrays.fill(content, offset, offset + CELL, (byte) valueAt(each));
    }
    return content;
  }

  private static boolean isRetained(int hour) {
    int week = 7 * 24;
    return hour >= HOURS - 24
        || (hour % 24 == 23 && hour >= HOURS - week)
        || (hour % week == week - 1 && hour / week > (HOURS - 1) / week - 4);
  }

  private static String nameAt(int hour) {
    return NAME.format(START.plusHours(hour));
  }

  private void assertHistory() throws IOException {
    List<Integer> retained =
        IntStream.range(0, HOURS).filter(FiveWeeksIT::isRetained).boxed().toList();
    assertThat(
            ok("vm show web --timeline -H")
                .out()
                .lines()
                .map(line -> line.replaceFirst("\t.*\t", " ")))
        .containsExactlyElementsOf(
            retained.stream()
                .map(each ->
                    "@%s %svault, repo::offsite"
                        .formatted(nameAt(each), each < HOURS - 20 ? "" : "the VM, "))
                .toList());
    assertThat(ok("vm show web").out()).contains("you are here", nameAt(retained.getFirst()));
    assertThat(cli.run("vm", "revert", "web@" + nameAt(retained.getFirst()), "--yes").err())
        .contains("is running");

    for (int each : retained) {
      String source = retained.indexOf(each) % 2 == 0 ? "" : " --fetch-from repo::offsite";
      ok("vm revert web@%s --restart --discard --yes%s".formatted(nameAt(each), source));
      bed.virsh("destroy", "web");
      assertThat(Arrays.mismatch(ok("disk read p/web 0 1M").bytes(), contentAt(each)))
          .as(nameAt(each))
          .isNegative();
      bed.start("web");
    }
    passHour(HOURS);
    ok("status");
    ok("backup check offsite --read-data");
    assertThat(ok("doctor").out()).contains("no problems found");
  }
}
