// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.ReplicaComparison;
import io.varve.api.copy.ReplicaComparisons;
import io.varve.api.copy.SendDisks;
import io.varve.api.copy.VerifyReplicas;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.scrub.Scrub;
import io.varve.api.scrub.ScrubOperations;
import io.varve.api.scrub.SetScrubSchedule;
import io.varve.engine.DiskAddress;
import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import io.varve.ops.OpsBed;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// The command that `replica verify` prints repairs what it has found.
class ReplicaRepairTest {
  private static final String DATA = "\7".repeat(512);

  @TempDir Path folder;
  private OpsBed bed;

  @BeforeEach
  void replicate() throws IOException {
    bed = new OpsBed(folder);
    bed.pool("main", "shop");
    bed.pool("usb");
    bed.write("main/shop", 0, 1 << 17);
    bed.varve()
        .snapshots()
        .create(DiskAddress.parse("main/shop"), "first", SnapshotKindChoice.AUTO);
    bed.write("main/shop", 8192, 4096);
    send();
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void send() {
    bed.call(
        CopyOperations.SEND, new SendDisks("main/shop", "usb", false, false, null, false, false));
  }

  private Path first(String pool) {
    return bed.varve().snapshots().show(DiskAddress.parse(pool + "/shop@first")).file();
  }

  private void damage(String pool, String content) throws IOException {
    Path file = first(pool);
    byte[] bytes = Files.readAllBytes(file);
    bytes[new String(bytes, StandardCharsets.ISO_8859_1).indexOf(content)] = 8;
    assertThat(file.toFile().setWritable(true)).isTrue();
    Files.write(file, bytes);
  }

  private ReplicaComparisons verify() {
    return bed.call(CopyOperations.VERIFY, new VerifyReplicas("main/shop", "usb", true));
  }

  private void assertRepairedBy(String pool, String from, boolean trust) {
    assertThat(verify().comparisons())
        .filteredOn(each -> !each.equal())
        .isNotEmpty()
        .extracting(ReplicaComparison::cure)
        .allSatisfy(cure ->
            assertThat(cure)
                .endsWith(
                    "varve scrub %s --repair --from %s%s"
                        .formatted(pool, from, trust ? " --trust-source" : "")));
    bed.call(ScrubOperations.SCRUB, new Scrub(pool, null, "0", false, true, from, trust, false));
    assertThat(verify().comparisons()).isNotEmpty().allMatch(ReplicaComparison::equal);
    bed.write("main/shop", 4096, 512);
    send();
  }

  @ParameterizedTest
  @CsvSource({"usb,main,false", "usb,main,true", "main,usb,false", "main,usb,true"})
  void checksumsNameTheDamagedSide(String pool, String other, boolean header) throws IOException {
    damage(pool, header ? "QFI" : DATA);

    assertRepairedBy(pool, other, false);
  }

  @Test
  void theDamageOfAnotherReplicaIsNotBlamedForAnUnsentDisk() throws IOException {
    bed.varve().disks().create("main", "new", DiskSpec.of(1 << 20));
    bed.call(
        CopyOperations.SEND, new SendDisks("main/new", "usb", false, false, null, false, false));
    Files.delete(bed.varve().snapshots().list(DiskAddress.parse("usb/new")).getLast().file());
    bed.varve().disks().create("main", "unsent", DiskSpec.of(1 << 20));

    assertThat(cureOf("main/new")).contains("scrub usb --repair");
    assertThat(cureOf("main/unsent")).isNull();
  }

  private String cureOf(String disk) {
    VerifyReplicas request = new VerifyReplicas(disk, "usb", false);
    return bed.call(CopyOperations.VERIFY, request).comparisons().getFirst().cure();
  }

  @Test
  void theDeleteOfASnapshotWithADestroyedHeaderDoesNotBlockItsRepair() throws IOException {
    damage("usb", "QFI");
    bed.varve().snapshots().delete(List.of(DiskAddress.parse("usb/shop@first")));

    bed.call(ScrubOperations.SCRUB, new Scrub("usb", null, "0", false, true, "main", false, false));
    assertThat(Internals.of(bed.varve()).integrity().scrub(ScrubSpec.of("usb")).damage()).isEmpty();
    assertThat(verify().comparisons()).allMatch(ReplicaComparison::equal);
  }

  @Test
  void aDamagedSourceIsNotTrustedBecauseItsLaterSnapshotsLackChecksums() throws IOException {
    damage("main", DATA);
    bed.call(ScrubOperations.SCRUB, new Scrub("main", null, "0", false, false, null, false, false));
    bed.write("main/shop", 1 << 20, 512);
    bed.write("main/shop", 16384, 512);
    send();

    assertRepairedBy("main", "usb", false);
  }

  @Test
  void aScheduledScrubRepairsAnOverwrittenReplicaFromItsSource() throws IOException {
    Path file = first("usb");
    byte[] intact = Files.readAllBytes(file);
    damage("usb", "QFI");
    bed.call(ScrubOperations.SCHEDULE, new SetScrubSchedule("usb", "1s", "0", false));

    bed.call(ScheduleOperations.UPKEEP, new RunUpkeep("usb", false));

    assertThat(Internals.of(bed.varve()).integrity().scrub(ScrubSpec.of("usb")).damage()).isEmpty();
    assertThat(Files.readAllBytes(file)).startsWith(Arrays.copyOf(intact, 4));
  }

  /// After a short write, the later snapshot reads the rest of the block from the lost one.
  @ParameterizedTest
  @ValueSource(ints = {1 << 14, 1 << 16})
  void aLostSnapshotDoesNotPreventTheRepairOfLaterOnes(int written) throws IOException {
    bed.varve().snapshots().delete(List.of(DiskAddress.parse("main/shop@first")));
    bed.varve()
        .data()
        .write(
            DiskAddress.parse("main/shop"),
            0,
            new ByteArrayInputStream(new byte[written]),
            written);
    send();
    Path file = first("usb");
    damage("usb", "QFI");
    byte[] damaged = Files.readAllBytes(file);

    // Without a source, the current state cannot be rebuilt, and nothing is replaced.
    bed.call(ScrubOperations.SCRUB, new Scrub("usb", null, "0", false, true, "usb", false, false));
    assertThat(file).hasBinaryContent(damaged);

    assertRepairedBy("usb", "main", false);
    assertThat(folder.resolve("usb/set-aside/" + file.getFileName() + ".damaged"))
        .hasBinaryContent(damaged);
    Integrity integrity = Internals.of(bed.varve()).integrity();
    assertThat(integrity.scrub(ScrubSpec.of("usb")).damage())
        .flatMap(Damage::affected)
        .extracting(Damage.Affected::subject)
        .contains("usb/shop@first")
        .doesNotContain("usb/shop");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aReplicaWithChecksumsOfWrongDataNeedsTrustInTheSource(boolean sourceLacksIt)
      throws IOException {
    damage("usb", DATA);
    Internals.of(bed.varve()).integrity().scrub(ScrubSpec.of("usb"));
    Internals.of(bed.varve()).integrity().accept(ScrubSpec.of("usb"));
    if (sourceLacksIt) {
      bed.varve().snapshots().delete(List.of(DiskAddress.parse("main/shop@first")));
    }
    bed.call(ScrubOperations.SCRUB, new Scrub("usb", null, "0", false, true, "main", false, false));

    assertRepairedBy("usb", "main", true);
  }
}
