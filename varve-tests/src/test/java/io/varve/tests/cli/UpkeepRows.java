// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static io.varve.tests.cli.FindingRow.RUN;
import static io.varve.tests.cli.FindingRow.after;
import static io.varve.tests.cli.FindingRow.row;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.FindingCode;
import io.varve.testkit.ScratchFileSystem;
import io.varve.tests.cli.FindingRow.Trait;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

/// The rows of [FindingTableIT] for schedules, boot tests and hooks.
final class UpkeepRows {
  static final List<FindingRow> ALL =
      List.of(
          row(
                  FindingCode.UPKEEP_STOPPED,
                  "for two days",
                  bed -> {
                    bed.protect("vault", "web", "db");
                    bed.upkeep();
                    bed.write("p/web", 2);
                    bed.write("p/db", 2);
                    bed.passHours(48);
                  },
                  RUN)
              .with(Trait.CLEARED_BY_UPKEEP),
          row(
                  FindingCode.UPKEEP_STOPPED,
                  "everything dated in the future",
                  bed -> {
                    bed.passHours(2400);
                    bed.protect("vault", "web");
                    bed.upkeep();
                    bed.passHours(-2400);
                    bed.write("p/web", 2);
                    bed.contents.put("vault/web", 2);
                  },
                  RUN)
              .with(Trait.CLEARED_BY_UPKEEP),
          row(
              FindingCode.UPKEEP_FAILED,
              "a required hook fails",
              bed -> {
                schedule(bed);
                bed.cli.ok(
                    "hook",
                    "set",
                    "flush",
                    "--on",
                    "before-snapshot",
                    "--required",
                    "--command",
                    "test -e " + bed.folder + "/ready");
                bed.passHours(1);
                bed.upkeep();
              },
              after(bed -> Files.createFile(bed.folder.resolve("ready")))),
          row(
                  FindingCode.RULE_NOT_MET,
                  "a new domain",
                  bed -> {
                    bed.pool("vault");
                    bed.vm("web");
                    bed.ok(
                        "vm protect --all --pool p --keep 7d --to vault --libvirt "
                            + bed.daemon.uri());
                    bed.vm("later");
                  },
                  RUN,
                  RUN)
              .with(Trait.CLEARED_BY_UPKEEP),
          row(
                  FindingCode.SNAPSHOT_OVERDUE,
                  "a missed run",
                  bed -> {
                    bed.disk();
                    bed.ok("schedule set p/lab --keep 24h");
                    bed.passHours(1);
                  },
                  RUN)
              .with(Trait.CLEARED_BY_UPKEEP),
          row(
              FindingCode.SCHEDULE_BLOCKED,
              "above its limit",
              bed -> {
                fill(bed, 40);
                bed.ok("disk create small/lab 8M");
                bed.write("small/lab", 1);
                bed.ok("schedule set small/lab --keep 7d --every 6h --stop-at 50%");
              },
              RUN.then(UpkeepRows::free).then(FindingBed::upkeep),
              RUN.then(
                  bed -> assertThat(bed.ok("schedule list --json")).contains("\"7d\"", "\"6h\""))),
          row(
                  FindingCode.LOW_SPACE,
                  "a full file system",
                  bed -> fill(bed, 60),
                  RUN.then(UpkeepRows::free))
              .with(Trait.ADVICE),
          row(
                  FindingCode.FUTURE_DATE,
                  "a snapshot with a successor",
                  bed -> {
                    bed.disk();
                    bed.passHours(96);
                    bed.ok("snapshot create p/lab@early");
                    bed.passHours(-95);
                    bed.ok("snapshot create p/lab@later");
                  },
                  (bed, _) -> bed.passHours(96),
                  RUN.discarding(
                      bed -> assertThat(bed.ok("snapshot list p/lab")).doesNotContain("@early")))
              .with(Trait.ADVICE),
          row(FindingCode.SCRUB_OVERDUE, "not run", bed -> scrub(bed, 96), RUN)
              .with(Trait.CLEARED_BY_UPKEEP),
          row(FindingCode.SCRUB_OVERDUE, "dated in the future", bed -> scrub(bed, -96), RUN)
              .with(Trait.CLEARED_BY_UPKEEP),
          row(FindingCode.BOOT_TEST_OVERDUE, "not run", bed -> bootTest(bed, 96), RUN)
              .with(Trait.CLEARED_BY_UPKEEP),
          row(FindingCode.BOOT_TEST_OVERDUE, "dated in the future", bed -> bootTest(bed, -96), RUN)
              .with(Trait.CLEARED_BY_UPKEEP),
          row(
                  FindingCode.BOOT_TEST_FAILED,
                  "dated in the future",
                  UpkeepRows::failInTheFuture,
                  after(bed -> bed.ok("vm snapshot web@second")))
              .with(Trait.CLEARED_BY_UPKEEP),
          row(FindingCode.BOOT_TEST_FAILED, "of a backup", UpkeepRows::failBackupTest, RUN),
          row(
              FindingCode.HOOK_UNUSABLE,
              "a required hook matches nothing",
              bed -> {
                schedule(bed);
                bed.ok(
                    "hook set flush --on before-snapshot --required --match typo --command true");
              },
              RUN),
          row(
              FindingCode.ALERT_UNDELIVERED,
              "a hook that fails",
              bed -> {
                schedule(bed);
                bed.cli.ok(
                    "hook", "set", "pager", "--on", "failure", "--command", "test -e repaired");
                bed.hide(bed.folder.resolve("other"));
                bed.upkeep();
                bed.unhide();
                bed.upkeep();
                // The hook that works has been told, and is told again a day later.
                Files.delete(bed.home.resolve("hooks/notified"));
                Files.writeString(bed.hookLog, "");
              },
              after(bed -> Files.createFile(bed.home.resolve("repaired")))),
          row(
                  FindingCode.NOBODY_NOTIFIED,
                  "no hook",
                  bed -> {
                    schedule(bed);
                    bed.ok("hook remove log");
                  },
                  RUN)
              .with(Trait.ADVICE));

  private UpkeepRows() {}

  private static void schedule(FindingBed bed) {
    bed.disk();
    bed.ok("schedule set p/lab --keep 24h");
    bed.upkeep();
    bed.write("p/lab", 3);
  }

  /// Creates the pool `small` on a file system of 64 MiB.
  private static void fill(FindingBed bed, int mebibytes) throws IOException {
    ScratchFileSystem small = ScratchFileSystem.tmpfs(bed.folder, 64 << 20);
    bed.atEnd(small);
    bed.ok("pool create small " + small.root().resolve("pool"));
    Files.write(small.root().resolve("filler"), new byte[mebibytes << 20]);
  }

  private static void free(FindingBed bed) throws IOException {
    Files.delete(bed.folder.resolve("tmpfs/filler"));
  }

  /// After a new schedule, the silence of upkeep is not yet a finding of its own.
  private static void skip(FindingBed bed, int hours) {
    bed.passHours(hours);
    bed.ok("schedule set pool:other --keep none");
  }

  private static void scrub(FindingBed bed, int hours) {
    bed.disk();
    bed.passHours(96);
    bed.ok("scrub p --every 1d");
    bed.ok("scrub p");
    skip(bed, hours);
  }

  private static void scheduleBootTest(FindingBed bed) throws IOException {
    bed.vm("web");
    bed.ok("vm snapshot web@first");
    bed.passHours(96);
    bed.ok("vm verify web --every 1d --pattern SeaBIOS");
  }

  private static void bootTest(FindingBed bed, int hours) throws IOException {
    scheduleBootTest(bed);
    bed.ok("upkeep");
    skip(bed, hours);
  }

  private static void failInTheFuture(FindingBed bed) throws IOException {
    scheduleBootTest(bed);
    assertThat(bed.cli.run("vm", "verify", "web", "--pattern", "never", "--timeout", "1s").code())
        .isNotZero();
    bed.passHours(-96);
  }

  private static void failBackupTest(FindingBed bed) throws IOException {
    bed.vm("web");
    bed.repository();
    bed.ok("backup create vm:web store");
    bed.ok(
        "vm verify repo::store/web --pool p --every 1d --pattern SeaBIOS --libvirt "
            + bed.daemon.uri());
    bed.hide(bed.folder.resolve("store"));
    bed.upkeep();
    bed.unhide();
  }
}
