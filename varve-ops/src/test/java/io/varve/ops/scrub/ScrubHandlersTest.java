// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.scrub;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.Problem;
import io.varve.api.clone.CloneOperations;
import io.varve.api.clone.FlattenClone;
import io.varve.api.copy.CopyOperations;
import io.varve.api.copy.ReplicaComparison;
import io.varve.api.copy.SendDisks;
import io.varve.api.copy.VerifyReplicas;
import io.varve.api.metrics.Gauge;
import io.varve.api.metrics.MetricsOperations;
import io.varve.api.metrics.ReadMetrics;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepEvent;
import io.varve.api.scrub.Scrub;
import io.varve.api.scrub.ScrubOperations;
import io.varve.api.scrub.ScrubReport;
import io.varve.api.scrub.SetScrubSchedule;
import io.varve.api.system.AttentionKind;
import io.varve.api.system.ShowOverview;
import io.varve.api.system.SystemOperations;
import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.view.Internals;
import io.varve.ops.OpsBed;
import io.varve.ops.files.SnapshotWindow;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ScrubHandlersTest {
  private static final DiskAddress SHOP = DiskAddress.parse("main/shop");

  @TempDir Path folder;
  private Instant now = Instant.parse("2026-03-02T10:05:00Z");
  private OpsBed bed;
  private Path layer;

  @BeforeEach
  void replicateAndDamage() throws IOException {
    bed = new OpsBed(folder, () -> now);
    bed.pool("main", "shop");
    bed.pool("usb");
    bed.write("main/shop", 0, 1 << 16);
    layer = bed.varve().disks().path(SHOP);
    bed.varve().snapshots().create(SHOP, "good", SnapshotKindChoice.AUTO);
    send("usb");
    assertThat(verify().equal()).isTrue();
    damage(layer);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private static void damage(Path file) throws IOException {
    FileTime modified = Files.getLastModifiedTime(file);
    byte[] bytes = Files.readAllBytes(file);
    bytes[new String(bytes, StandardCharsets.ISO_8859_1).indexOf("\7".repeat(512))] = 8;
    assertThat(file.toFile().setWritable(true)).isTrue();
    Files.write(file, bytes);
    assertThat(file.toFile().setWritable(false)).isTrue();
    Files.setLastModifiedTime(file, modified);
  }

  private void send(String to) {
    bed.call(CopyOperations.SEND, new SendDisks("main/shop", to, false, false, null, false, false));
  }

  private ReplicaComparison verify() {
    return bed.call(CopyOperations.VERIFY, new VerifyReplicas("main/shop", null, true))
        .comparisons()
        .getFirst();
  }

  private ScrubReport scrub(boolean repair) {
    return bed.call(
        ScrubOperations.SCRUB, new Scrub("main", null, "0", false, repair, null, false, false));
  }

  @Test
  void damageIsShownEverywhereIsNotSentAndIsRepaired() {
    assertThat(verify().equal()).isFalse();
    assertThat(scrub(false).ok()).isFalse();
    assertThat(
            bed.call(SystemOperations.OVERVIEW, ApiJson.read("{}", ShowOverview.class)).attention())
        .anyMatch(item ->
            item.kind() == AttentionKind.DAMAGE && item.message().contains("main/shop@good"));
    assertThat(bed.call(MetricsOperations.READ, new ReadMetrics()))
        .filteredOn(gauge -> gauge.name().equals("varve_scrub_damaged_files"))
        .flatExtracting(Gauge::samples)
        .extracting(Gauge.Sample::value)
        .containsExactly(1.0, 0.0);
    bed.pool("second");
    assertThatThrownBy(() -> send("second")).hasMessageContaining("is damaged");
    assertThat(bed.varve().disks().list("second")).isEmpty();

    ScrubReport repaired = scrub(true);
    assertThat(repaired.ok()).isTrue();
    assertThat(repaired.pools().getFirst().repaired()).hasSize(1);
    assertThat(verify().equal()).isTrue();
    send("second");
  }

  @Test
  void aFlattenThatDamageBlocksFails() {
    bed.varve().clones().fast(SHOP.at("good"), List.of("clone"));
    FlattenClone request = new FlattenClone("main", "clone", false);

    assertThat(bed.call(CloneOperations.FLATTEN, request).failedPart(request))
        .isNotNull()
        .extracting(Problem::detail)
        .asString()
        .contains("is blocked", "damaged");

    assertThat(scrub(true).ok()).isTrue();
    assertThat(bed.call(CloneOperations.FLATTEN, request).failedPart(request)).isNull();
  }

  @Test
  void aSnapshotWithADamagedSizeIsNotSent() throws IOException {
    assertThat(scrub(true).ok()).isTrue();
    byte[] bytes = Files.readAllBytes(layer);
    ByteBuffer.wrap(bytes).putLong(24, 12 << 20);
    assertThat(layer.toFile().setWritable(true)).isTrue();
    Files.write(layer, bytes);
    assertThat(scrub(false).ok()).isFalse();
    bed.pool("second");
    assertThatThrownBy(() -> send("second")).hasMessageContaining("its header has the size");
    assertThat(scrub(true).ok()).isTrue();
    send("second");
  }

  @Test
  void aReplicaWithKnownDamageIsNotRead() throws IOException {
    bed.call(ScrubOperations.SCRUB, new Scrub("usb", null, "0", false, false, null, false, false));
    damage(bed.varve().snapshots().show(DiskAddress.parse("usb/shop@good")).file());
    assertThat(
            bed.call(
                    ScrubOperations.SCRUB,
                    new Scrub("usb", null, "0", false, false, null, false, false))
                .ok())
        .isFalse();
    try (ReplicaReader reader = Internals.of(bed.varve()).replicas().open("usb");
        SnapshotContent content =
            reader.open("shop", reader.list().disks().getFirst().snapshots().getFirst().id())) {
      content.read(1 << 16, ByteBuffer.allocate(512));
      assertThatThrownBy(() -> content.read(0, ByteBuffer.allocate(512)))
          .isInstanceOf(DamagedException.class);
    }
  }

  @Test
  void aFileRestoreDoesNotReadDamage() throws IOException {
    try (SnapshotWindow window = SnapshotWindow.open(bed.varve(), SHOP.at("good"))) {
      window.read(1 << 16, ByteBuffer.allocate(512));
      assertThatThrownBy(() -> window.read(0, ByteBuffer.allocate(512)))
          .hasMessageContaining("it affects main/shop@good");
    }
  }

  @Test
  void upkeepScrubsWhenItIsDue() {
    bed.call(ScrubOperations.SCHEDULE, new SetScrubSchedule("main", "30d", "0", true));
    RunUpkeep upkeep = new RunUpkeep(null, false);
    assertThat(bed.call(ScheduleOperations.UPKEEP, upkeep).events()).isEmpty();
    now = now.plus(Duration.ofDays(30));
    assertThat(bed.call(ScheduleOperations.UPKEEP, upkeep).events())
        .extracting(UpkeepEvent::text)
        .anyMatch(text -> text.startsWith("repaired " + layer));
    assertThat(verify().equal()).isTrue();
  }
}
