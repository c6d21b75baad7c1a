// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.Replicas;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.replica.SnapshotContent.Extent;
import io.varve.engine.view.Internals;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Reading and restoring replicas. Disk `a` has the snapshot `root` with the children `left` and
/// `right`, is on `right`, and was sent under the name `vmhost`.
class ReplicaReaderTest {
  @TempDir Path root;
  private TestBed here;
  private TestBed there;
  private TestBed fresh;
  private ReplicaLink restoring;

  @BeforeEach
  void send() {
    here = new TestBed(root.resolve("here")).withPool().withDisk("a", 4L * MIB);
    there = new TestBed(root.resolve("there")).withPool();
    fresh = new TestBed(root.resolve("fresh")).withPool();
    change(here, "a", 0, 2 * MIB, "root");
    change(here, "a", 3L * MIB, BLOCK, "left");
    here.varve.snapshots().revertAndDiscard(at("a@root"));
    change(here, "a", BLOCK, BLOCK, "right");
    here.varve.schedules().describe(at("a@left"), "before the upgrade");
    new ReplicaLink(here, there).as("vmhost").send("a");
    restoring = new ReplicaLink(fresh, there).as("vmhost");
  }

  @AfterEach
  void close() {
    here.close();
    there.close();
    fresh.close();
  }

  private static void change(TestBed bed, String disk, long offset, int length, String snapshot) {
    bed.write(disk, offset, snapshot.charAt(1), length);
    bed.varve.snapshots().create(at(disk), snapshot, SnapshotKindChoice.AUTO);
  }

  private static ReplicaSnapshot snapshot(ReplicaReader reader, String disk, String name) {
    return reader.list().disk(disk).orElseThrow().snapshotNamed(name).orElseThrow();
  }

  private static List<String> names(ReplicaReader reader) {
    return reader.list().disks().stream().map(ReplicaDisk::name).toList();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aLocalAndARemoteReaderAgree(boolean remote) {
    Function<ReplicaReader, Boolean> check =
        reader -> {
          ReplicaSnapshot left = snapshot(reader, "a", "left");
          SnapshotView original = here.varve.snapshots().show(at("a@left"));
          assertThat(left.origin()).isEqualTo(original.id());
          assertThat(left.created()).isEqualTo(original.created());
          assertThat(left.description()).isEqualTo("before the upgrade");
          assertThat(left.parent()).isEqualTo(snapshot(reader, "a", "root").id());
          assertThat(reader.list().disks().getFirst().current())
              .isEqualTo(snapshot(reader, "a", "right").id());
          try (SnapshotContent content = reader.open("a", left.id())) {
            assertThat(content.map(512, content.size() - 512))
                .containsExactly(new Extent(512, 2L * MIB - 512), new Extent(3L * MIB, BLOCK));
            assertThatThrownBy(() -> content.read(content.size() - 1, ByteBuffer.allocate(2)))
                .isInstanceOf(InvalidRequestException.class);
            try (ReplicaReader source =
                    Internals.of(here.varve).replicas().openDisks(List.of(at("p/a")));
                SnapshotContent same = source.open("p/a", original.id());
                SnapshotContent other = source.open("p/a", snapshot(source, "p/a", "root").id())) {
              assertThat(content.digest()).isEqualTo(same.digest()).isNotEqualTo(other.digest());
            }
            reader.changes("a", null, left.id()).close();
            ByteBuffer all = ByteBuffer.allocate(4 * MIB);
            content.read(0, all);
            assertThat(Arrays.mismatch(all.array(), here.readAll("a@left"))).isEqualTo(-1);
          }
          return true;
        };
    assertThat(
            remote
                ? restoring.read(check)
                : check.apply(Internals.of(there.varve).replicas().open("p")))
        .isTrue();
  }

  @Test
  void aKeyReadsOnlyWhatItsSenderSent() {
    change(there.withDisk("own", MIB), "own", 0, BLOCK, "secret");
    change(there, "a", 0, BLOCK, "local");
    change(fresh.withDisk("b", MIB), "b", 0, BLOCK, "other");
    ReplicaLink other = new ReplicaLink(fresh, there).as("other");
    other.send("b");

    assertThat(restoring.read(ReplicaReaderTest::names)).containsExactly("a");
    assertThat(other.read(ReplicaReaderTest::names)).containsExactly("b");
    assertThat(new ReplicaLink(fresh, there).read(ReplicaReaderTest::names))
        .containsExactlyInAnyOrder("a", "b");
    for (String address : List.of("own@secret", "a@local", "b@other")) {
      UUID id = there.varve.snapshots().show(at(address)).id();
      assertThatThrownBy(() -> restoring.read(reader -> reader.open(at(address).disk(), id)))
          .hasMessageContaining("no readable replica");
      assertThatThrownBy(() ->
              restoring.read(reader -> reader.changes("a", id, snapshot(reader, "a", "root").id())))
          .hasMessageContaining("no readable replica");
    }
  }

  @Test
  void aHostKeepsItsReplicasWhenItsKeysGetItsName() {
    change(fresh.withDisk("b", MIB), "b", 0, BLOCK, "unnamed");
    new ReplicaLink(fresh, there).send("b");
    ReplicaLink named =
        new ReplicaLink(fresh, there).as(Internals.of(fresh.varve).replicas().senderName());

    change(fresh, "b", 0, BLOCK, "named");
    named.send("b");

    assertThat(named.read(ReplicaReaderTest::names)).containsExactly("b");
    assertThat(named.as("other").read(ReplicaReaderTest::names)).isEmpty();
  }

  @Test
  void aSenderGainsNoAccessByAddingToAReplicaOrCloningIt() {
    assertThatThrownBy(() -> new ReplicaLink(here, there).as("other").send("a"))
        .hasMessageContaining("another sender");

    change(fresh.withDisk("b", MIB), "b", 0, BLOCK, "unnamed");
    new ReplicaLink(fresh, there).send("b");
    fresh.varve.clones().fast(at("b@unnamed"), "c");
    change(fresh, "b", 0, BLOCK, "added");
    ReplicaLink other = new ReplicaLink(fresh, there).as("other");
    other.send("b");
    other.send("c");

    assertThat(other.read(ReplicaReaderTest::names)).isEmpty();
  }

  @Test
  void eachKeyNamesTheOtherIfItIsMistakenForIt() {
    ByteArrayOutputStream receiver = new ByteArrayOutputStream();
    there
        .varve
        .copies()
        .receive("p", null, new ByteArrayInputStream("bye\n".getBytes(UTF_8)), receiver);
    ByteArrayOutputStream server = new ByteArrayOutputStream();
    Internals.of(there.varve).replicas().serve("p", null, InputStream.nullInputStream(), server);
    OutputStream none = OutputStream.nullOutputStream();

    assertThatThrownBy(() ->
            Internals.of(fresh.varve)
                .replicas()
                .open(new ByteArrayInputStream(receiver.toByteArray()), none, none))
        .hasMessageContaining("may only add");
    assertThatThrownBy(
            () -> here.varve.copies().connect(new ByteArrayInputStream(server.toByteArray()), none))
        .hasMessageContaining("may only read");
  }

  @Test
  void aFetchResumesAndTheRestoredDiskContinuesTheReplica() {
    assertThatThrownBy(() -> restoring.breakingAfter(MIB + MIB / 2).fetch(Map.of("a", "a")))
        .hasMessageContaining("broke");

    assertThat(restoring.breakingAfter(MIB + MIB / 2).fetch(Map.of("a", "a")).values())
        .containsExactlyInAnyOrder(at("p/a@root"), at("p/a@left"), at("p/a@right"));
    assertThat(fresh.tree("a")).containsExactlyInAnyOrderElementsOf(here.tree("a"));
    assertThat(fresh.readAll("a")).isEqualTo(here.readAll("a"));

    change(fresh, "a", 0, BLOCK, "later");
    CopyOutcome outcome = restoring.send("a");
    assertThat(outcome.sent()).containsExactly("later");
    assertThat(outcome.sentBytes()).isEqualTo(BLOCK);
    assertThat(there.readAll("a")).isEqualTo(fresh.readAll("a"));
  }

  @Test
  void aFetchChangesNoOtherDisk() {
    change(fresh.withDisk("a", MIB), "a", 0, BLOCK, "mine");

    assertThatThrownBy(() -> restoring.fetch(Map.of("a", "a")))
        .isInstanceOf(AlreadyExistsException.class);
    assertThat(fresh.varve.snapshots().list(at("a"))).hasSize(1);
  }

  @Test
  void aLocalFetchKeepsClonesAndAddsNewerSnapshots() {
    here.varve.pools().create(PoolSpec.virtual("q", root.resolve("q")));
    here.varve.clones().fast(at("p/a@left"), "bare");
    here.varve.clones().fast(at("p/a@root"), "clone");
    change(here, "p/clone", 0, BLOCK, "cloned");
    Replicas replicas = Internals.of(here.varve).replicas();
    ReplicaReader reader = replicas.openDisks(List.of(at("p/a"), at("p/bare"), at("p/clone")));
    Map<String, String> names = Map.of("p/a", "z", "p/bare", "bare", "p/clone", "clone");

    replicas.fetch(reader, names, "q", true);
    change(here, "p/a", 0, BLOCK, "newer");
    replicas.fetch(reader, names, "q", true);

    names.forEach((from, to) -> assertThat(here.readAll("q/" + to)).isEqualTo(here.readAll(from)));
    assertThat(here.varve.disks().show(at("q/bare")).clonedFrom()).isEqualTo("z@left");
    assertThat(here.varve.disks().show(at("q/clone")).clonedFrom()).isEqualTo("z@root");
  }

  @Test
  void aListingWithAnInvalidNameIsRefused() {
    ReplicaLink changed = restoring.filtered(text -> text.replace(" left ", " ..%2Fleft "));

    assertThatThrownBy(() -> changed.fetch(Map.of("a", "a"))).isInstanceOf(DamagedException.class);
    assertThat(fresh.varve.disks().list(null)).isEmpty();
  }
}
