// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.integrity.Damage;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.integrity.RepairResult;
import io.varve.engine.integrity.ScrubResult;
import io.varve.engine.integrity.ScrubSpec;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.row.RawRows;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

final class ScrubTest {
  private static final ScrubSpec ALL = ScrubSpec.of("p");

  @TempDir Path root;
  private TestBed bed;
  private Integrity integrity;
  private final Map<String, Path> files = new HashMap<>();
  private final Map<UUID, byte[]> replica = new HashMap<>();

  /// `s1` holds blocks 0 to 3. `s2` overwrites block 0 and a part of block 1.
  @BeforeEach
  void twoSnapshots() {
    bed = new TestBed(root);
    bed.varve.pools().create(PoolSpec.virtual("p", bed.folder).withExtendedL2(true));
    bed.withDisk("d", 4 * MIB);
    integrity = Internals.of(bed.varve).integrity();
    bed.write("d", 0, 1, 4 * BLOCK);
    snapshot("s1");
    assertThat(integrity.update(ALL).added()).isEqualTo(1);
    bed.write("d", 0, 2, BLOCK + 4096);
    snapshot("s2");
  }

  @AfterEach
  void close() {
    bed.close();
  }

  private void snapshot(String name) {
    files.put(name, bed.varve.disks().path(at("d")));
    UUID id = bed.varve.snapshots().create(at("d"), name, SnapshotKindChoice.AUTO).id();
    replica.put(id, bed.readAll("d@" + name));
  }

  private void rot(String snapshot, long offset) throws IOException {
    assertThat(BitRot.inData(files.get(snapshot), offset)).isTrue();
  }

  private List<String> damaged() {
    return integrity.scrub(ALL).damage().stream()
        .flatMap(each -> each.affected().stream())
        .map(each ->
            each.subject()
                + each.ranges().stream()
                    .map(r -> " " + r.offset() + "+" + r.length())
                    .collect(Collectors.joining()))
        .toList();
  }

  private JobView deleteAndMerge(String... snapshots) {
    bed.varve.snapshots().delete(Stream.of(snapshots).map(name -> at("d@" + name)).toList());
    return bed.runJobs().getLast();
  }

  private void assertRepaired() {
    byte[] before = replica.get(bed.varve.snapshots().show(at("d@s2")).id());
    RepairResult result = integrity.repair(ALL, BitRot.source(replica));
    assertThat(result.obstacles()).isEmpty();
    assertThat(result.repaired()).isNotEmpty();
    assertThat(damaged()).isEmpty();
    assertThat(bed.readAll("d@s2")).isEqualTo(before);
    assertThat(bed.varve.upkeep().doctor("p", new DoctorSpec(false, true)).ailments()).isEmpty();
  }

  @Test
  void aLayerWithoutChecksumsIsNotCalledVerified() {
    assertThat(integrity.status("p").pending()).isEqualTo(1);
    ScrubResult result = integrity.scrub(ALL);
    assertThat(List.of(result.verified(), result.added())).containsExactly(1, 1);
    assertThat(integrity.update(ALL).readBytes()).isZero();
  }

  @Test
  void namesExactlyTheSnapshotsAndClonesThatReadTheBlock() throws IOException {
    bed.varve.clones().fast(at("d@s1"), "c");
    rot("s1", 5);
    assertThat(damaged()).containsExactly("p/d@s1 0+65536", "p/c 0+65536");
    assertThat(bed.varve.upkeep().doctor("p", new DoctorSpec(false, false)).ailments())
        .extracting(DoctorReport.Ailment::kind)
        .containsExactly(DoctorReport.Kind.CHECKSUM);
  }

  @Test
  void damageThatTheNextSnapshotHidesGoesWithItsSnapshot() throws IOException {
    rot("s1", 5);
    assertThat(damaged()).hasSize(1);
    assertThat(deleteAndMerge("s1").state()).isEqualTo(JobState.DONE);
    assertThat(damaged()).isEmpty();
    assertThat(TestBed.files(bed.folder.resolve("checksums"))).hasSize(1);
  }

  @Test
  void undetectedDamageIsStillFoundAfterAMerge() throws IOException {
    rot("s1", 2 * BLOCK);
    assertThat(deleteAndMerge("s1").state()).isEqualTo(JobState.DONE);
    assertThat(damaged()).containsExactly("p/d@s2 131072+65536", "p/d 131072+65536");
    assertRepaired();
  }

  @Test
  void aChildDoesNotAdoptDamageInABlockThatItSharesWithItsParent() throws IOException {
    rot("s1", BLOCK + 9000);
    assertThat(deleteAndMerge("s1").state()).isEqualTo(JobState.BLOCKED);
    assertThat(damaged()).contains("p/d@s2 69632+61440");
  }

  @Test
  void aMergeIntoTheActiveLayerWaitsUntilTheDamageIsAccepted() throws IOException {
    integrity.update(ALL);
    rot("s1", 2 * BLOCK);
    JobView job = deleteAndMerge("s1", "s2");
    assertThat(job.state()).isEqualTo(JobState.BLOCKED);
    assertThat(job.reason()).contains("p/d", "--accept");
    assertThat(integrity.accept(ALL).remaining()).isEmpty();
    assertThat(bed.runJobs().getLast().state()).isEqualTo(JobState.DONE);
    assertThat(bed.layerFiles()).hasSize(1);
  }

  @Test
  void aKilledMergeVerifiesAgain() throws IOException {
    integrity.update(ALL);
    bed.varve.snapshots().delete(List.of(at("d@s1"), at("d@s2")));
    assertThat(bed.diesBefore("flush", varve -> varve.jobs().runAll(null))).isTrue();
    assertThat(damaged()).isEmpty();
    rot("s1", 2 * BLOCK);
    assertThat(bed.runJobs().getLast().state()).isEqualTo(JobState.BLOCKED);
  }

  @Test
  void aFlattenDoesNotCopyDamage() throws IOException {
    bed.varve.clones().fast(at("d@s1"), "c");
    rot("s1", 5);
    bed.varve.clones().flatten(at("c"));
    assertThat(bed.runJobs().getLast().state()).isEqualTo(JobState.BLOCKED);
    assertRepaired();
    assertThat(bed.runJobs().getLast().state()).isEqualTo(JobState.DONE);
    assertThat(bed.read("c", 5)).isEqualTo(1);
  }

  @Test
  void aStreamIsRefusedOnlyIfItIncludesTheDamage() throws IOException {
    rot("s1", 2 * BLOCK);
    integrity.scrub(ALL);
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    assertThatThrownBy(() -> bed.varve.diffs().send(null, at("d@s2"), DiffSpec.USUAL, out))
        .isInstanceOf(DamagedException.class);
    assertThat(out.size()).isZero();
    bed.varve.diffs().send(at("d@s1"), at("d@s2"), DiffSpec.USUAL, out);
  }

  @Test
  void aMoveToAnotherPoolKeepsTheChecksums() throws IOException {
    integrity.update(ALL);
    rot("s1", 5);
    bed.varve.pools().create(PoolSpec.virtual("q", root.resolve("q")));
    bed.varve.relocations().moveDisk(at("p/d"), "q", false, false);
    assertThat(integrity.scrub(ScrubSpec.of("q")).damage())
        .singleElement()
        .matches(damage -> damage.summary().endsWith("q/d@s1"));
    assertThat(damaged()).isEmpty();
    assertThat(TestBed.files(bed.folder.resolve("checksums"))).isEmpty();
  }

  @Test
  void anOpenReaderSeesTheRepair() throws IOException {
    integrity.update(ALL);
    rot("s1", BLOCK + 9000);
    try (DiskSession session = bed.varve.data().open(at("d"), true)) {
      assertThat(damaged()).isNotEmpty();
      assertThat(integrity.repair(ALL, BitRot.source(replica)).remaining()).isEmpty();
      ByteBuffer one = ByteBuffer.allocate(1);
      session.read(BLOCK + 9000, one);
      assertThat(one.get(0)).isEqualTo((byte) 1);
    }
    assertThat(damaged()).isEmpty();
  }

  @Test
  void aDamagedReplicaIsNotWritten() throws IOException {
    rot("s1", 2 * BLOCK);
    integrity.scrub(ALL);
    replica.values().forEach(content -> content[2 * BLOCK + 77] = 9);
    byte[] before = Files.readAllBytes(files.get("s1"));
    RepairResult result = integrity.repair(ALL, BitRot.source(replica));
    assertThat(result.remaining()).hasSize(1);
    assertThat(result.obstacles()).singleElement().asString().contains("no replica has matching");
    assertThat(files.get("s1")).hasBinaryContent(before);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "magic",
        "size",
        "identity",
        "l1",
        "l2",
        "subcluster",
        "extra",
        "refcount",
        "missing",
        "truncated"
      })
  @Tag("slow")
  void damagedMetadataIsFoundAndRebuilt(String part) throws IOException {
    integrity.update(ALL);
    Path file = files.get("s2");
    long l1 = BitRot.pointer(file, 40);
    long l2 = BitRot.pointer(file, l1);
    switch (part) {
      case "magic" -> BitRot.flip(file, 0, 1);
      case "size" -> BitRot.flip(file, 29, 0x20);
      case "identity" ->
          BitRot.flip(
              file,
              new String(Files.readAllBytes(file), StandardCharsets.ISO_8859_1).indexOf("VARV")
                  + 20,
              1);
      case "l1" -> BitRot.flip(file, l1 + 3, 1);
      case "l2" -> BitRot.flip(file, l2 + 5, 1);
      case "subcluster" -> BitRot.flip(file, l2 + 15, 1);
      // Makes an unallocated subcluster read as zeros.
      case "extra" -> BitRot.flip(file, l2 + 2 * 16 + 11, 1);
      case "refcount" -> BitRot.flip(file, BitRot.pointer(file, BitRot.pointer(file, 48)) + 1, 1);
      case "missing" -> Files.delete(file);
      default -> {
        try (FileStorage storage = LayerFiles.unfrozen(file, LockMode.NONE)) {
          storage.truncate(storage.size() - 2 * BLOCK);
        }
      }
    }
    assertThat(damaged())
        .anyMatch(each -> each.startsWith("p/d@s2"))
        .noneMatch(each -> each.contains("@s1"));
    assertRepaired();
  }

  @ParameterizedTest
  @ValueSource(ints = {-1, 20, 78})
  void damagedChecksumsAreFoundAndNotReplacedSilently(int position) throws IOException {
    integrity.update(ALL);
    Path sums =
        bed.folder
            .resolve("checksums")
            .resolve(files.get("s1").getFileName().toString().replace(".qcow2", ""));
    if (position < 0) {
      Files.delete(sums);
    } else {
      BitRot.flip(sums, position, 1);
    }
    assertThat(integrity.scrub(ALL).damage())
        .singleElement()
        .extracting(Damage::problem)
        .asString()
        .contains("checksum file");
    assertThat(integrity.repair(ALL, BitRot.source(replica)).remaining()).hasSize(1);
    assertThat(integrity.accept(ALL).repaired()).hasSize(1);
    assertThat(damaged()).isEmpty();
  }

  @Test
  void checksumsOutliveTheMetadataLog() throws IOException {
    integrity.update(ALL);
    rot("s1", 5);
    bed.changeRows(tx -> {
      RawRows rows = (RawRows) tx;
      UUID pool = tx.pool("p").orElseThrow().id();
      rows.rawRows(pool, "checksum").forEach(row -> rows.deleteRawRow(pool, "checksum", row.key()));
    });
    assertThat(damaged()).containsExactly("p/d@s1 0+65536");
  }

  @Test
  void aScheduleReadsOnlyWhatIsDueAndKeepsToItsRate() {
    integrity.update(ALL);
    bed.clockStands();
    ScrubSpec monthly = ALL.withOlderThan(Duration.ofDays(30)).withRate(BLOCK);
    assertThat(integrity.scrub(monthly).verified()).isZero();
    bed.passes(Duration.ofDays(31));
    Instant start = bed.config.clock().instant();
    try (Varve slow = Varve.open(bed.config.withPause(bed::passes))) {
      assertThat(Internals.of(slow).integrity().scrub(monthly).verified()).isEqualTo(2);
    }
    assertThat(Duration.between(start, bed.config.clock().instant())).hasSeconds(6);
  }
}
