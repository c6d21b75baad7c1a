// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Replication and restore between the pools `main` and `usb` of one home.
class ReplicationCliTest {
  @TempDir Path folder;
  private Instant now = Instant.parse("2026-12-21T10:05:00Z");
  private Cli varve;

  @BeforeEach
  void createPools() {
    varve = new Cli(folder.resolve("home"), Map.of(), () -> now);
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    varve.ok("pool", "create", "usb", folder.resolve("usb").toString());
    ok("disk create main/shop 1M");
    write("main/shop", 'A');
  }

  private Cli.Result ok(String command) {
    return varve.ok(command.split(" "));
  }

  private void write(String disk, char value) {
    ok("disk write %s 0 --pattern %d --length 512".formatted(disk, (int) value));
  }

  private String read(String disk) {
    return ok("disk read " + disk + " 0 1").out();
  }

  /// Runs the commands that a message advises.
  private void follow(String advice) {
    String commands = advice.substring(advice.lastIndexOf(": varve ") + 2).strip();
    for (String command : commands.split("; ", -1)) {
      ok(command.substring("varve ".length()));
    }
  }

  private void deleteOriginal() {
    ok("replica forget main/shop usb");
    ok("disk delete main/shop --with-snapshots --yes");
  }

  @Test
  void aLossIsAcceptedOnce() {
    ok("replica send main/shop usb");
    ok("disk delete usb/shop --with-snapshots --yes");
    assertThat(ok("replica send main/shop usb").out()).contains("was missing");
    assertThat(ok("replica accept-loss usb").out()).contains("main/shop was missing");
    assertThat(ok("replica accept-loss usb").out()).contains("no loss");
    assertThat(read("usb/shop")).isEqualTo("A");
  }

  @Test
  void aRepositoryIsNotCreatedFromMisreadInput() {
    Cli valid = new Cli(folder.resolve("home"), Map.of("RESTIC_PASSWORD", "secret"));
    assertThat(valid.run("repo", "add", "offsite", "backup@nas.invalid:vault").err())
        .contains("an absolute path or an S3 bucket");
    Cli undecoded = new Cli(folder.resolve("home"), Map.of("RESTIC_PASSWORD", "a" + (char) 0xfffd));
    assertThat(undecoded.run("repo", "add", "offsite", folder.resolve("repo").toString()).err())
        .contains("--password-file");
  }

  @Test
  void upkeepFailsWhileAReplicaCannotFollow() {
    ok("replica send main/shop usb --follow");
    write("usb/shop", 'X');
    write("main/shop", 'B');
    assertThat(varve.run("upkeep").code()).isEqualTo(1);
    assertThat(varve.run("upkeep").code()).as("with nothing left to send").isEqualTo(1);
    String problem =
        ok("replica send main/shop usb --json").json().at("/copies/0/problem").asString();
    follow(problem + " --yes");
    ok("upkeep");
    assertThat(read("usb/shop")).isEqualTo("B");
  }

  @Test
  void aRestoredDiskWithoutAScheduleIsReplicatedOnEveryUpkeep() {
    ok("replica send main usb --follow");
    ok("replica send usb/shop main/back");
    ok("upkeep");
    write("main/back", 'B');
    ok("upkeep");
    assertThat(read("usb/back")).isEqualTo("B");
  }

  @Test
  void replicationWaitsOnlyForAScheduleThatIsInForce() {
    ok("schedule set main --keep 7d");
    ok("upkeep");
    ok("replica send main usb --follow");
    write("main/shop", 'B');
    now = now.plus(Duration.ofMinutes(15));
    String log = ok("upkeep").out();
    assertThat(read("usb/shop")).as(log).isEqualTo("A");
    ok("schedule set main/shop --keep none");
    ok("upkeep");
    assertThat(read("usb/shop")).isEqualTo("B");
  }

  @Test
  void retentionKeepsTheHistoryOfARestoredDisk() {
    ok("schedule set main --keep 7d");
    for (char value = 'B'; value <= 'E'; value++) {
      write("main/shop", value);
      ok("upkeep");
      now = now.plus(Duration.ofDays(1));
    }
    ok("replica send main/shop usb");
    ok("replica send usb/shop main/back");
    ok("upkeep main");
    assertThat(ok("snapshot find -H main/back").out().lines()).hasSize(4);
  }

  @Test
  void snapshotsOnAnAbandonedBranchAreNamedUntilTheyAreReplicated() {
    ok("snapshot create main/shop@old");
    write("main/shop", 'B');
    ok("snapshot create main/shop@sent");
    ok("replica send main/shop usb --follow");
    write("main/shop", 'C');
    ok("snapshot create main/shop@missed");
    ok("snapshot revert main/shop@old --yes");
    assertThat(ok("replica list").out()).containsPattern("the replica lacks[^@]*@missed\n");
    assertThat(ok("replica list --json").json().at("/copies/0/omitted").toString())
        .isEqualTo("[\"missed\"]");

    ok("upkeep");

    assertThat(ok("replica list").out()).doesNotContain("missed");
    assertThat(read("usb/shop@missed")).isEqualTo("C");
    assertThat(read("usb/shop")).isEqualTo("A");
  }

  @Test
  void aBareNameDoesNotPassToTheReplica() {
    ok("replica send main/shop usb");
    assertThat(ok("disk path shop").err()).isEmpty();
    ok("disk rename main/shop web");
    assertBareNameIsRefused();
    ok("disk rename main/web shop");
    deleteOriginal();
    assertBareNameIsRefused();
    assertThat(ok("disk path usb/shop").err()).isEmpty();
    ok("replica send usb/shop main/back");
    assertThat(ok("disk path back").err()).isEmpty();
  }

  private void assertBareNameIsRefused() {
    var path = varve.run("disk", "path", "shop");
    assertThat(path.out()).isEmpty();
    assertThat(path.err()).contains("usb/shop is only its replica");
    assertThat(varve.run("snapshot", "create", "shop@x").err()).contains("only its replica");
  }

  @Test
  void aBareNameNeverPrefersTheBackupToTheRestoredDisk() {
    ok("replica send main/shop usb");
    deleteOriginal();
    ok("replica send usb/shop main");
    assertThat(varve.run("disk", "path", "shop").err()).contains("in 2 pools", "main/shop");
  }

  @Test
  void theAdviceForSendingASnapshotNamesItsDisk() {
    ok("snapshot create main/shop@s");
    assertThat(varve.run("replica", "send", "main/shop@s", "usb").err())
        .contains("without the snapshot: main/shop")
        .doesNotContain("disk@snapshot");
  }

  @Test
  void theAdviceForDeletingAReplicatedDiskEndsItsReplication() {
    ok("replica send main/shop usb --follow");
    ok("replica send main/shop usb/second");
    String delete = "disk delete main/shop --with-snapshots --yes";
    String advice = varve.run(delete.split(" ")).err();
    assertThat(advice).contains("varve replica forget main/shop usb");
    follow(advice);
    ok(delete);
    ok("upkeep");
  }
}
