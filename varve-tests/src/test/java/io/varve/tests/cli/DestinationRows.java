// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static io.varve.tests.cli.FindingRow.RUN;
import static io.varve.tests.cli.FindingRow.after;
import static io.varve.tests.cli.FindingRow.byHand;
import static io.varve.tests.cli.FindingRow.row;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.FindingCode;
import io.varve.testkit.S3Server;
import io.varve.tests.cli.FindingRow.Trait;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;

/// The rows of [FindingTableIT] for replicas and repositories.
final class DestinationRows {
  static final List<FindingRow> ALL =
      List.of(
          row(
              FindingCode.POOL_UNAVAILABLE,
              "the destination of two VMs",
              bed -> disconnect(bed, "vault", "web", "db"),
              byHand(FindingBed::unhide).then(FindingBed::upkeep),
              after(FindingBed::unhide).then(FindingBed::upkeep)),
          row(
                  FindingCode.DESTINATION_AWAY,
                  "a pool within its time",
                  bed -> takeAway(bed, "vault", "3d"),
                  byHand(FindingBed::unhide).then(FindingBed::upkeep))
              .with(Trait.ADVICE),
          row(
              FindingCode.DESTINATION_AWAY,
              "an overdue repository",
              bed -> takeAway(bed, "repo::store", "12h"),
              byHand(FindingBed::unhide).then(FindingBed::upkeep)),
          row(
              FindingCode.REPLICATION_FAILED,
              "unreachable for two VMs",
              bed -> disconnect(bed, "repo::store", "web", "db"),
              after(FindingBed::unhide)),
          row(
              FindingCode.REPLICATION_FAILED,
              "unreachable for one VM",
              bed -> disconnect(bed, "repo::store", "web"),
              after(FindingBed::unhide),
              RUN),
          row(
                  FindingCode.REPLICA_BEHIND,
                  "for a day",
                  bed -> {
                    replicate(bed);
                    change(bed);
                    bed.passHours(27);
                  },
                  RUN.then(DestinationRows::assertFollowed),
                  RUN)
              .with(Trait.CLEARED_BY_UPKEEP),
          row(
                  FindingCode.REPLICA_BEHIND,
                  "dated in the future",
                  bed -> {
                    bed.passHours(96);
                    replicate(bed);
                    bed.passHours(-96);
                    change(bed);
                  },
                  RUN.then(DestinationRows::assertFollowed),
                  RUN)
              .with(Trait.CLEARED_BY_UPKEEP),
          row(
                  FindingCode.REPLICA_BEHIND,
                  "despite a recent contact",
                  DestinationRows::lagDespiteContact,
                  RUN.then(DestinationRows::assertFollowed),
                  RUN)
              .with(Trait.CLEARED_BY_UPKEEP),
          row(
              FindingCode.DESTINATION_LOSS,
              "deleted replicas",
              DestinationRows::deleteReplicas,
              RUN),
          row(
              FindingCode.DESTINATION_LOSS,
              "deleted backups",
              bed -> {
                bed.protect("repo::store", "web", "db");
                FindingBed.shell("rm -f " + bed.folder + "/store/snapshots/*");
                bed.upkeep();
              },
              RUN),
          row(
              FindingCode.BACKUP_DAMAGED,
              "a corrupt pack",
              DestinationRows::corruptPack,
              after(bed -> bed.ok("backup create vm:web store")),
              (bed, fix) -> bed.ok(fix.description().replaceFirst(".*: varve ", "") + " --yes")),
          row(
              FindingCode.LOCK_NOT_EXTENDED,
              "a wrong clock",
              DestinationRows::failLock,
              after(FindingBed::useRealTime)),
          row(
              FindingCode.NOT_CHECKED,
              "a damaged repository record",
              bed -> {
                bed.protect("repo::store", "web", "db");
                Files.writeString(bed.home.resolve("repositories/store.json"), "damaged");
              },
              byHand(bed -> {
                Files.delete(bed.home.resolve("repositories/store.json"));
                bed.repository();
                bed.upkeep();
              })));

  private DestinationRows() {}

  private static void disconnect(FindingBed bed, String to, String... vms) throws IOException {
    bed.protect(to, vms);
    for (String vm : vms) {
      bed.write("p/" + vm, 2);
    }
    bed.hide(bed.folder.resolve(to.replace("repo::", "")));
    bed.passHours(24);
    bed.upkeep();
  }

  private static void takeAway(FindingBed bed, String to, String limit) throws IOException {
    bed.protect(to, "web");
    bed.ok("vm protect web --away " + limit);
    bed.write("p/web", 2);
    bed.hide(bed.folder.resolve(to.replace("repo::", "")));
    bed.passHours(24);
    bed.upkeep();
  }

  private static void replicate(FindingBed bed) {
    bed.disk();
    bed.pool("vault");
    bed.ok("replica send p/lab vault --follow");
  }

  private static void change(FindingBed bed) {
    bed.write("p/lab", 3);
    bed.ok("snapshot create p/lab@later");
  }

  private static void assertFollowed(FindingBed bed) {
    bed.contents.put("vault/lab", 3);
    assertThat(bed.ok("replica list --json")).containsPattern("\"follows\" ?: ?true");
  }

  /// The fresh snapshot of an idle disk is no finding. One from before the last contact is.
  private static void lagDespiteContact(FindingBed bed) {
    replicate(bed);
    bed.ok("disk create p/idle 8M");
    bed.ok("replica send p/idle vault --follow");
    bed.passHours(96);
    bed.ok("upkeep");
    bed.ok("snapshot create p/idle@fresh");
    bed.passHours(-48);
    change(bed);
    bed.passHours(48);
    assertThat(bed.cli.run("status", "--json").out()).doesNotContain("p/idle");
  }

  private static void deleteReplicas(FindingBed bed) throws IOException {
    bed.protect("vault", "web", "db");
    for (String disk : List.of("vault/web", "vault/db")) {
      bed.ok("disk delete " + disk + " --with-snapshots --grace none --yes");
      bed.contents.put(disk, 1);
    }
    bed.upkeep();
  }

  private static void corruptPack(FindingBed bed) throws IOException {
    bed.vm("web");
    byte[] data = new byte[256 << 10];
    new Random(64).nextBytes(data);
    bed.cli.ok(data, "disk", "write", "p/web", "1M");
    bed.repository();
    bed.ok("backup create vm:web store");
    try (Stream<Path> files = Files.walk(bed.folder.resolve("store/data"))) {
      Path pack = files.max(Comparator.comparingLong(file -> file.toFile().length())).orElseThrow();
      byte[] bytes = Files.readAllBytes(pack);
      bytes[bytes.length / 2] ^= 1;
      Files.delete(pack);
      Files.write(pack, bytes);
    }
    assertThat(bed.cli.run("backup", "check", "store", "--read-data").code()).isNotZero();
  }

  private static void failLock(FindingBed bed) throws IOException {
    S3Server server = new S3Server(bed.folder.resolve("s3"));
    bed.atEnd(server::close);
    bed.useRealTime();
    bed.disk();
    String location = server.bucket("locked", true);
    server.expireOldVersions("locked");
    bed.repository(
        "%s/varve --lock 3d --yes --credentials %s"
            .formatted(location, bed.secret(S3Server.CREDENTIALS)));
    bed.ok("backup create p/lab store");
    bed.passHours(48);
    bed.upkeep();
  }
}
