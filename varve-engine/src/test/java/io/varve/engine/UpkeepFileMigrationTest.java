// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.internal.admin.upgrade.UpkeepFileMigration;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.lifecycle.ClockJumps;
import io.varve.engine.internal.store.lifecycle.ClockRow;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// The files of earlier releases, written by hand. `ReleasedHostIT` migrates real ones.
class UpkeepFileMigrationTest {
  @TempDir Path root;
  private TestBed bed;
  private UUID disk;
  private UUID snapshot;
  private final List<String> warnings = new ArrayList<>();

  @BeforeEach
  void open() {
    bed = new TestBed(root.resolve("first")).withPool().withDisk("a", MIB).withDisk("b", MIB);
    disk = bed.varve.disks().show(at("a")).id();
    snapshot = bed.varve.snapshots().create(at("a"), "auto-1", SnapshotKindChoice.AUTO).id();
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private static void write(Path file, String text) throws IOException {
    Files.createDirectories(file.getParent());
    Files.writeString(file, text);
  }

  private void oldPool(String lines) throws IOException {
    write(
        bed.folder.resolve("varve-upkeep"),
        "varve-upkeep 1\n"
            + lines.replace("DISK", disk.toString()).replace("SNAP", snapshot.toString()));
  }

  private void oldHome(TestBed of, String disks, String keep) throws IOException {
    String ids =
        Arrays.stream(disks.split(" ", -1))
            .map(each -> bed.varve.disks().show(at(each)).id().toString())
            .collect(Collectors.joining(" "));
    write(
        of.config.home().resolve("vms/shop"),
        new Args().with("address", "fake:off").with("disks", disks).with("ids", ids).encode());
    write(
        of.config.home().resolve("upkeep/" + new UUID(0, 0)),
        "varve-upkeep 1\nfollow disk:p%2Fa+backup:tank\nschedule shop keep="
            + keep
            + " every=1h stop=100\n");
  }

  private void migrate(TestBed home, String pool, StepHook steps) throws IOException {
    Context context =
        MetadataLogs.context(
            home.config.withSteps(steps).withProgress(TestBed.collecting(warnings)));
    PoolDirectory poolDir = new Resolver(context).pool(pool);
    new UpkeepFileMigration().migratePool(context, poolDir);
    new UpkeepFileMigration().migrateHome(context, poolDir);
  }

  private static List<String> schedules(TestBed home) {
    return home.varve.schedules().list().stream()
        .map(view -> view.schedule().subject() + " " + view.schedule().keep())
        .toList();
  }

  private static List<String> disks(TestBed home) {
    return home.varve.vms().show("shop").disks().stream().map(VmDiskView::disk).toList();
  }

  private static final class Killed extends Error {
    private static final long serialVersionUID = 1L;
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 1, 2, 3, 4})
  void everythingArrivesAlsoAfterAKill(int cut) throws IOException {
    oldPool(
        """
        schedule pool keep=24h,7d every=1h stop=90
        schedule DISK keep=48h every=30min stop=85 quiesce=yes freeze-timeout=180
        snapshot SNAP disk=DISK text=two+words expires=2035-03-14T04:19:57.567325481Z scheduled=yes name=auto-1 at=2027-01-15T07:00:00Z
        seen DISK at=2027-01-15T07:00:00Z
        copy DISK+backup:tank disk=DISK to=backup:tank base=SNAP last=2027-01-15T07:01:00Z problem=no+route
        """);
    oldHome(bed, "p/a p/b", "2");
    AtomicInteger left = new AtomicInteger(cut);
    try {
      migrate(
          bed,
          "p",
          (_, _) -> {
            if (left.getAndDecrement() == 0) {
              throw new Killed();
            }
          });
      assertThat(cut).as("the number of steps").isEqualTo(4);
    } catch (Killed _) {
      migrate(bed, "p", StepHook.NONE);
    }

    assertThat(warnings).isEmpty();
    assertThat(bed.folder.resolve("varve-upkeep")).doesNotExist();
    assertThat(bed.config.home().resolve("upkeep")).isEmptyDirectory();
    assertThat(bed.varve.copies().list())
        .singleElement()
        .extracting(CopyView::base, CopyView::problem, CopyView::following)
        .containsExactly("auto-1", "no route", true);
    try (TestBed other = new TestBed(root.resolve("other"))) {
      other.varve.pools().rescan(bed.folder);
      assertThat(schedules(other)).containsExactly("pool p 24h,7d", "disk p/a 48h", "VM shop 2");
      ScheduleView own = other.varve.schedules().list().get(1);
      assertThat(own.schedule().freezeTimeout()).hasMinutes(3);
      assertThat(own.last()).isEqualTo("2027-01-15T07:00:00Z");
      assertThat(own.snapshots()).isEqualTo(1);
      assertThat(other.varve.schedules().remarks(at("a")))
          .isEqualTo(
              Map.of(
                  snapshot,
                  new SnapshotRemark(
                      "two words", Instant.parse("2035-03-14T04:19:57.567325481Z"), true)));
      assertThat(disks(other)).containsExactly("p/a", "p/b");
    }
  }

  @Test
  void aHomeThatArrivesLaterJoinsTheVmAndChangesNothing() throws IOException {
    oldHome(bed, "p/a p/b", "2");
    migrate(bed, "p", StepHook.NONE);
    try (TestBed late = new TestBed(root.resolve("late"))) {
      late.varve.pools().rescan(bed.folder);
      oldHome(late, "p/a", "9");

      migrate(late, "p", StepHook.NONE);

      for (TestBed home : List.of(bed, late)) {
        assertThat(home.varve.vms().list()).extracting(VmView::address).containsExactly("fake:off");
        assertThat(disks(home)).containsExactly("p/a", "p/b");
        assertThat(schedules(home)).containsExactly("VM shop 2");
      }
    }
  }

  @Test
  void aVmWaitsInTheHomeForItsOfflinePool() throws IOException {
    Path usb = root.resolve("usb");
    bed.varve.pools().create(PoolSpec.virtual("usb", usb));
    bed.varve.disks().create("usb", "c", DiskSpec.of(MIB));
    oldHome(bed, "p/a usb/c", "2");
    Files.move(usb, root.resolve("unplugged"));

    migrate(bed, "p", StepHook.NONE);
    assertThat(schedules(bed)).containsExactly("VM shop 2");

    Files.move(root.resolve("unplugged"), usb);
    migrate(bed, "usb", StepHook.NONE);
    try (TestBed other = new TestBed(root.resolve("other"))) {
      other.varve.pools().rescan(bed.folder);
      other.varve.pools().rescan(usb);
      assertThat(disks(other)).containsExactly("p/a", "usb/c");
      assertThat(schedules(other)).containsExactly("VM shop 2");
    }
  }

  @Test
  void theSnapshotsOfAKilledUpkeepGetTheirMark() throws IOException {
    assertThat(
            bed.diesBefore(
                "commit",
                varve -> varve.snapshots().create(at("a"), "auto-2", SnapshotKindChoice.AUTO)))
        .isTrue();
    bed.varve.snapshots().create(at("b"), "auto-2", SnapshotKindChoice.AUTO);
    UUID other = bed.varve.disks().show(at("b")).id();
    oldPool(
        "making DISK name=auto-2 at=%1$s\nmaking %2$s name=auto-2 at=%1$s\n"
            .formatted(TestBed.START, other));

    migrate(bed, "p", StepHook.NONE);
    bed.varve.disks().finish(at("a"));

    assertThat(
            Stream.of("a", "b")
                .flatMap(disk -> bed.varve.schedules().remarks(at(disk)).values().stream()))
        .extracting(SnapshotRemark::scheduled)
        .containsExactly(true, true);
  }

  @Test
  void bothFormsOfAClockJumpAreKept() throws IOException {
    oldPool(
        """
        clock upkeep last=2027-02-01T12:00:00Z from=2027-01-01T00:00:00Z to=2027-02-01T00:00:00Z
        jump 0 from=2026-01-01T00:00:00Z to=2026-12-01T00:00:00Z waited=60
        """);

    migrate(bed, "p", StepHook.NONE);

    bed.changeRows(tx ->
        assertThat(ClockRow.of(tx, tx.pools().getFirst().id()).upkeep().jumps())
            .extracting(ClockJumps.Jump::waited)
            .containsExactly(Duration.ofHours(12), Duration.ofMinutes(1)));
  }

  @ParameterizedTest
  @ValueSource(strings = {"\0", "quota pool bytes=5\n", "schedule nonsense keep=1\n"})
  void whatIsNotUnderstoodIsKeptAndReported(String line) throws IOException {
    oldPool(line);

    migrate(bed, "p", StepHook.NONE);

    assertThat(warnings).singleElement().asString().contains("not fully converted", "set-aside");
    assertThat(bed.folder.resolve("set-aside/varve-upkeep")).content().contains(line);
  }
}
