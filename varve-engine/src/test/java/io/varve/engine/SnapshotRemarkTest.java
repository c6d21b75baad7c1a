// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.FakeVm;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// A remark exists exactly as long as its snapshot.
class SnapshotRemarkTest {
  private static final SnapshotRemark REMARK =
      new SnapshotRemark("before the upgrade", Instant.parse("2030-01-01T00:00:00Z"), false);

  @TempDir Path root;
  private TestBed bed;

  @BeforeEach
  void open() {
    bed = new TestBed(root);
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void createDisks(boolean external) throws IOException {
    if (external) {
      bed.varve.pools().create(PoolSpec.external(TestBed.POOL, Files.createDirectory(bed.folder)));
    } else {
      bed.withPool();
    }
    bed.withDisk("a", MIB).withDisk("b", MIB);
  }

  private Map<UUID, SnapshotRemark> remarks() {
    Map<UUID, SnapshotRemark> all = new HashMap<>();
    List.of("a", "b").forEach(disk -> all.putAll(bed.varve.schedules().remarks(at(disk))));
    return all;
  }

  private void assertEachSnapshotHasItsRemark() {
    List.of("a", "b").forEach(disk -> bed.varve.disks().finish(at(disk)));
    assertThat(remarks())
        .isEqualTo(
            Stream.of("a", "b")
                .flatMap(disk -> bed.varve.snapshots().list(at(disk)).stream())
                .collect(Collectors.toMap(SnapshotView::id, _ -> REMARK)));
  }

  private void assertEachSnapshotHasItsVmState(boolean external) {
    List<SnapshotView> snapshots = bed.varve.snapshots().list(at("b"));
    assertThat(snapshots)
        .allSatisfy(
            view -> assertThat(bed.varve.vms().stateOf(at("b").at(view.name()))).isPresent());

    Path states = (external ? bed.config.home() : bed.folder).resolve("states");
    assertThat(Files.isDirectory(states) ? TestBed.files(states) : List.<Path>of())
        .hasSameSizeAs(snapshots);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void noCrashSeparatesItFromTheSnapshotOfADisk(boolean external) throws IOException {
    createDisks(external);
    boolean died = true;
    for (int cut = 0; died; cut++) {
      String name = "s" + cut;
      died =
          bed.diesAt(
              cut,
              varve -> varve.snapshots().create(at("a"), name, SnapshotKindChoice.AUTO, REMARK));
      assertEachSnapshotHasItsRemark();
    }
    assertThat(remarks()).as("some were committed by recovery").hasSizeGreaterThan(1);
  }

  @ParameterizedTest
  @CsvSource({"false,false", "false,true", "true,false", "true,true"})
  void noCrashSeparatesItFromTheSnapshotOfAVm(boolean external, boolean running)
      throws IOException {
    createDisks(external);
    FakeVm vm =
        new FakeVm("remark", bed.varve.disks().path(at("a")), bed.varve.disks().path(at("b")));
    try {
      bed.varve.vms().add("shop", vm.address());
      if (!running) {
        vm.close();
      }

      boolean died = true;
      for (int cut = 0; died; cut++) {
        String name = "s" + cut;
        died =
            bed.diesAt(
                cut,
                varve ->
                    varve.vms().snapshot("shop", name, VmSnapshotSpec.PLAIN, Set.of(), REMARK));
        assertEachSnapshotHasItsRemark();
        assertEachSnapshotHasItsVmState(external);
      }
    } finally {
      vm.close();
    }
    assertThat(remarks()).as("some were committed by recovery").hasSizeGreaterThan(2);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void survivesARescanAndGoesWithItsSnapshot(boolean external) throws IOException {
    createDisks(external);
    bed.varve.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO, REMARK);

    bed.varve.pools().rescan(TestBed.POOL, RescanSpec.REFUSE);
    assertThat(remarks()).hasSize(1);
    assertEachSnapshotHasItsRemark();

    bed.varve.snapshots().delete(at("a@s"));
    assertThat(remarks()).isEmpty();
  }

  @Test
  void comesBackWithADeletedDiskAndItsSchedule() throws IOException {
    createDisks(false);
    bed.varve.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO, REMARK);
    bed.varve
        .schedules()
        .set(
            new Schedule(
                bed.varve.schedules().subject("a"), Keep.parse("3"), Cadence.HOURLY, 100, false));

    bed.varve.disks().delete(at("a"), true, Duration.ofDays(1));
    bed.varve.disks().undelete(at("a"), null);

    assertThat(remarks().values()).containsExactly(REMARK);
    assertThat(bed.varve.schedules().list()).hasSize(1);
  }

  @Test
  void anInvalidRemarkTakesNoSnapshot() throws IOException {
    createDisks(false);
    for (SnapshotRemark invalid :
        List.of(
            new SnapshotRemark("two\nlines", null, false),
            new SnapshotRemark("", Instant.EPOCH, false),
            new SnapshotRemark("", null, true))) {
      assertThatThrownBy(
              () -> bed.varve.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO, invalid))
          .isInstanceOf(InvalidRequestException.class);
    }
    assertThat(bed.varve.snapshots().list(at("a"))).isEmpty();
  }

  @Test
  void controlCharactersFromAPoolAreNotPassedOn() throws IOException {
    createDisks(false);
    UUID id = bed.varve.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO).id();
    bed.changeRows(tx -> {
      DiskRow disk = tx.disksNamed("a").getFirst();
      RemarkRow.empty(id, disk.id()).withDescription("a\033[2Jb").store(tx, disk.pool());
    });

    assertThat(remarks().get(id).text()).isEqualTo("a?[2Jb");
  }
}
