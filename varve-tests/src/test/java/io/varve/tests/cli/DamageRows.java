// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static io.varve.tests.cli.FindingRow.RUN;
import static io.varve.tests.cli.FindingRow.after;
import static io.varve.tests.cli.FindingRow.byHand;
import static io.varve.tests.cli.FindingRow.row;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreVm;
import io.varve.api.system.FindingCode;
import io.varve.engine.DiskAddress;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.ops.auth.Caller;
import io.varve.ops.json.ApiJson;
import io.varve.tests.cli.FindingRow.Trait;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;

/// The rows of [FindingTableIT] for pools, files and jobs.
final class DamageRows {
  private static final String DELETE = "snapshot delete p/lab@first --grace none --yes";

  static final List<FindingRow> ALL =
      List.of(
          row(
              FindingCode.POOL_UNAVAILABLE,
              "unmounted under two VMs",
              bed -> {
                bed.protect("vault", "web", "db");
                bed.hide(bed.folder.resolve("pool"));
              },
              byHand(FindingBed::unhide),
              after(FindingBed::unhide)),
          row(
              FindingCode.DISK_DAMAGED,
              "a replicated VM's layer",
              bed -> {
                bed.protect("vault", "web");
                bed.hide(bed.libvirt.file("p/web"));
              },
              RUN.then(DamageRows::assertRuns),
              after(FindingBed::unhide),
              RUN.then(bed -> bed.assertStarts("web"))),
          row(
              FindingCode.DISK_DAMAGED,
              "a replicated disk without a VM",
              bed -> {
                bed.pool("vault");
                loseDisk(bed, "replica send p/lab vault");
              },
              RUN.then(DamageRows::keepRestored),
              after(FindingBed::unhide),
              RUN),
          row(
              FindingCode.DISK_DAMAGED,
              "a backed-up disk without a VM",
              bed -> {
                bed.repository();
                loseDisk(bed, "backup create p/lab store");
              },
              RUN.then(DamageRows::keepRestored),
              after(FindingBed::unhide),
              RUN),
          row(
              FindingCode.DISK_DAMAGED,
              "all files of a backed-up VM",
              bed -> {
                bed.protect("repo::store", "web");
                bed.ok("vm snapshot web@second");
                bed.upkeep();
                try (Stream<Path> files = Files.list(bed.folder.resolve("pool/layers"))) {
                  for (Path file : files.toList()) {
                    bed.hide(file);
                  }
                }
              },
              RUN.then(DamageRows::assertRuns),
              after(FindingBed::unhide),
              RUN.then(bed -> {
                bed.contents.clear();
                bed.giveUpTheRest();
              })),
          row(
              FindingCode.DISK_DAMAGED,
              "the base layer",
              bed -> {
                bed.disk();
                bed.hide(bed.snapshotFile("p/lab@first"));
              },
              after(FindingBed::unhide),
              RUN.discarding(bed -> bed.contents.clear())),
          row(
              FindingCode.DISK_DAMAGED,
              "a replica",
              DamageRows::damageReplica,
              RUN.then(FindingBed::upkeep),
              after(FindingBed::unhide).then(FindingBed::upkeep),
              RUN.discarding(bed -> {
                bed.upkeep();
                bed.ok("replica accept-loss vault");
              })),
          row(
              FindingCode.SNAPSHOT_LOST,
              "on another branch",
              bed -> {
                bed.disk();
                bed.ok("snapshot revert p/lab@first --keep-as side");
                bed.write("p/lab", 3);
                bed.hide(bed.snapshotFile("p/lab@side"));
              },
              after(FindingBed::unhide),
              RUN.discarding(FindingBed::giveUpTheRest)),
          row(
              FindingCode.METADATA_OUTDATED,
              "restored from an older copy",
              DamageRows::restoreOldMetadata,
              RUN),
          row(FindingCode.OPERATION_INTERRUPTED, "a revert", DamageRows::interruptRevert, RUN)
              .with(Trait.CLEARED_BY_UPKEEP),
          row(FindingCode.RESTORE_UNFINISHED, "interrupted", DamageRows::interruptRestore, RUN),
          row(
              FindingCode.CHECKSUM_MISMATCH,
              "bit rot",
              bed -> corrupt(bed, true),
              RUN.then(bed -> assertChangedByte(bed, 1)),
              RUN.discarding(bed -> assertChangedByte(bed, 9))),
          row(
              FindingCode.CHECKSUM_MISMATCH,
              "another program's write",
              bed -> corrupt(bed, false),
              RUN.then(bed -> assertChangedByte(bed, 9)).then(FindingBed::followNext),
              RUN.discarding(bed -> assertChangedByte(bed, 1))),
          row(
              FindingCode.SNAPSHOT_WRITTEN,
              "a commit before the first checksums",
              bed -> {
                bed.disk();
                FindingBed.shell(
                    "chmod u+w %s && qemu-img commit %s && chmod u-w %1$s"
                        .formatted(bed.snapshotFile("p/lab@first"), bed.libvirt.file("p/lab")));
              },
              RUN.then(bed -> bed.contents.put("p/lab@first", 2)),
              RUN.discarding(
                  bed -> assertThat(bed.ok("snapshot list p/lab")).doesNotContain("first"))),
          row(
                  FindingCode.JOB_FAILED,
                  "on a layer that was since restored",
                  bed -> {
                    failMerge(bed);
                    bed.unhide();
                  },
                  RUN)
              .with(Trait.CLEARED_BY_UPKEEP),
          row(
              FindingCode.DISK_DAMAGED,
              "a truncated layer that fails a merge",
              DamageRows::failMerge,
              after(FindingBed::unhide).then(FindingBed::followNext)),
          row(
                  FindingCode.MERGE_BACKLOG,
                  "nothing runs jobs",
                  bed -> {
                    bed.disk();
                    bed.ok(DELETE + " --background");
                    bed.passHours(2);
                  },
                  RUN)
              .with(Trait.ADVICE, Trait.CLEARED_BY_UPKEEP),
          row(
                  FindingCode.CHAIN_NEAR_LIMIT,
                  "the pool's limit",
                  bed -> {
                    bed.disk();
                    bed.ok("pool set p --compact-depth 2");
                    bed.ok("snapshot create p/lab@second");
                  },
                  RUN.then(bed -> bed.ok(DELETE)))
              .with(Trait.ADVICE),
          row(
                  FindingCode.FORGOTTEN_SNAPSHOTS,
                  "a month old",
                  bed -> {
                    bed.disk();
                    bed.passHours(31 * 24);
                  },
                  RUN.then(bed -> bed.ok("snapshot hold p/lab@first --reason needed")))
              .with(Trait.ADVICE, Trait.OVERVIEW_ONLY));

  private DamageRows() {}

  private static void assertRuns(FindingBed bed) throws IOException {
    assertThat(bed.libvirt.virsh("domstate", "web")).startsWith("running");
    bed.libvirt.virsh("suspend", "web");
  }

  private static void loseDisk(FindingBed bed, String copy) throws IOException {
    bed.disk();
    bed.ok(copy);
    bed.hide(bed.libvirt.file("p/lab"));
  }

  private static void keepRestored(FindingBed bed) throws IOException {
    bed.contents.put("p/lab-restored", 2);
    bed.giveUpTheRest();
  }

  private static void replicate(FindingBed bed) {
    bed.disk();
    bed.pool("vault");
    bed.ok("replica send p/lab vault --follow");
  }

  private static void damageReplica(FindingBed bed) throws IOException {
    replicate(bed);
    bed.hide(bed.snapshotFile("vault/lab@first"));
    bed.contents.put("vault/lab@first", 1);
  }

  private static void restoreOldMetadata(FindingBed bed) throws IOException {
    bed.disk();
    FindingBed.shell("cd %s && mkdir old && cp -a home pool old".formatted(bed.folder));
    bed.ok("snapshot create p/lab@second");
    bed.write("p/lab", 3);
    FindingBed.shell(
        "cd %s && rm -r old/pool/layers && mv pool/layers old/pool && rm -r home pool && mv old/* ."
            .formatted(bed.folder));
  }

  /// An operation rolls back after an exception, but not after an error.
  private static void crashAt(FindingBed bed, String step, Consumer<Varve> operation)
      throws IOException {
    StepHook crash =
        (_, reached) -> {
          if (reached.equals(step)) {
            throw new AssertionError("crashed");
          }
        };
    try (Varve engine = Varve.open(bed.config().withSteps(crash))) {
      assertThatThrownBy(() -> operation.accept(engine)).hasMessageContaining("crashed");
    }
  }

  private static void interruptRevert(FindingBed bed) throws IOException {
    bed.disk();
    crashAt(
        bed, "keep", engine -> engine.snapshots().revert(DiskAddress.parse("p/lab@first"), "kept"));
  }

  private static void interruptRestore(FindingBed bed) throws IOException {
    bed.protect("vault", "web");
    RestoreVm request =
        ApiJson.mapper()
            .convertValue(
                Map.of(
                    "source", "vault/web", "pool", "p", "as", "copy", "libvirt", bed.daemon.uri()),
                RestoreVm.class);
    crashAt(
        bed,
        "fetched",
        engine ->
            bed.dispatcher(engine)
                .client(Caller.trusted("ann", Channel.COMMAND))
                .call(RestoreOperations.RESTORE, request, Observer.NONE));
    bed.contents.put("p/copy", 1);
  }

  /// Changes the byte 1024 of `@first`.
  private static void corrupt(FindingBed bed, boolean rot) throws IOException {
    replicate(bed);
    bed.ok("scrub p");
    Path file = bed.snapshotFile("p/lab@first");
    FileTime modified = Files.getLastModifiedTime(file);
    Set<PosixFilePermission> mode = Files.getPosixFilePermissions(file);
    byte[] bytes = Files.readAllBytes(file);
    bytes[new String(bytes, StandardCharsets.ISO_8859_1).indexOf("\1".repeat(4096)) + 1024] = 9;
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-------"));
    Files.write(file, bytes);
    if (rot) {
      Files.setLastModifiedTime(file, modified);
    } else {
      FindingBed.shell("qemu-io -c 'write -P 9 1M 64k' " + file);
    }
    Files.setPosixFilePermissions(file, mode);
    assertThat(bed.cli.run("scrub", "p").code()).isNotZero();
    // A scrub by hand sends an event of its own.
    Files.writeString(bed.hookLog, "");
  }

  private static void assertChangedByte(FindingBed bed, int value) {
    assertThat(bed.cli.ok("disk", "read", "p/lab@first", "1024", "1").bytes()).containsOnly(value);
  }

  private static void failMerge(FindingBed bed) throws IOException {
    bed.disk();
    bed.ok("disk write p/lab 1M --pattern 0x05 --length 256K");
    bed.ok("snapshot create p/lab@second");
    Path file = bed.snapshotFile("p/lab@second");
    bed.ok("snapshot delete p/lab@second --grace none --yes --background");
    byte[] bytes = Files.readAllBytes(file);
    bed.hide(file);
    Files.write(
        file,
        Arrays.copyOf(
            bytes, new String(bytes, StandardCharsets.ISO_8859_1).indexOf("\5".repeat(4096))));
    assertThat(bed.cli.run("job", "run").code()).isNotZero();
  }
}
