// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The disk `web` has 1 MiB of ones, and is replicated from `old` to `vault`.
class FailoverTest {
  private static final int SIZE = 4096;

  @TempDir Path root;
  private TestBed old;
  private TestBed fresh;
  private TestBed vault;
  private ReplicaLink fromOld;
  private ReplicaLink fromFresh;

  @BeforeEach
  void start() throws IOException {
    old = new TestBed(root.resolve("old")).withPool().withDisk("web", MIB);
    fresh = new TestBed(root.resolve("fresh")).withPool();
    vault = new TestBed(root.resolve("vault")).withPool();
    fromOld = new ReplicaLink(old, vault);
    fromFresh = new ReplicaLink(fresh, vault);
    old.write("web", 0, 1, 1 << 20);
    fromOld.send("web");
  }

  @AfterEach
  void close() {
    old.close();
    fresh.close();
    vault.close();
  }

  /// The new host writes twos, and the old one threes.
  private void failOver() {
    fromFresh.restore("web", "web");
    fresh.write("web", 0, 2, SIZE);
    fromFresh.send("web");
    old.write("web", 0, 3, SIZE);
  }

  private static void assertRefused(ProblemCode code, Runnable request) {
    assertThatExceptionOfType(VarveException.class)
        .isThrownBy(request::run)
        .satisfies(e -> assertThat(e.code()).as(e.getMessage()).isEqualTo(code));
  }

  private List<Integer> stored(String replica) {
    return vault.varve.snapshots().list(at(replica)).stream()
        .map(each -> vault.read(replica + "@" + each.name(), 0))
        .toList();
  }

  @Test
  void theOldHostOnlyAddsASideBranchEvenUnderAnotherName() {
    failOver();

    assertRefused(ProblemCode.CONFLICT, () -> fromOld.send("web"));
    old.varve.disks().rename(at("web"), "www");
    assertRefused(ProblemCode.CONFLICT, () -> fromOld.send("www"));

    assertThat(vault.varve.disks().list("p")).hasSize(1);
    assertThat(stored("web")).containsExactlyInAnyOrder(1, 2, 3);
    fromFresh.restore("web", "again");
    assertThat(fresh.read("again", 0)).isEqualTo(2);
  }

  private ReplicaLink.Results takeOver(ReplicaLink link) {
    Copies.Run run = old.varve.copies().begin(List.of("p/web"), Copies.Snapshotting.IF_CHANGED);
    run.takeOver();
    return link.sendAll(run, List.of("p/web"));
  }

  @Test
  void aTakeOverSupersedesTheNewHost() {
    failOver();

    assertThat(takeOver(fromOld).failed()).isEmpty();

    assertRefused(ProblemCode.CONFLICT, () -> fromFresh.send("web"));
    assertThat(vault.read("web", 0)).isEqualTo(3);
  }

  @Test
  void aDrillNeverTakesOver() {
    fromFresh.restore("web", "drill");
    fresh.varve.disks().rename(at("drill"), "web");
    fresh.write("web", 0, 2, SIZE);

    assertRefused(ProblemCode.DISK_EXISTS, () -> fromFresh.send("web"));

    assertThat(fromOld.send("web").problem()).isNull();
    assertThat(stored("web")).containsExactly(1);
  }

  @Test
  void ofTwoRestoresTheFirstToReplicateWins() {
    try (TestBed third = new TestBed(root.resolve("third")).withPool()) {
      ReplicaLink link = new ReplicaLink(third, vault);
      link.restore("web", "web");
      failOver();

      assertRefused(ProblemCode.CONFLICT, () -> link.send("web"));
    }
  }

  @Test
  void aFailbackCopiesTheChangesAndKeepsTheDivergedState() {
    failOver();
    fresh.varve.disks().rename(at("web"), "www");
    fromFresh.send("www");
    assertRefused(ProblemCode.CONFLICT, () -> fromOld.send("web"));

    fromOld.breakingAfter(MIB / 4).failback(old.varve, "www");

    assertThat(old.readAll("web")).isEqualTo(fresh.readAll("www"));
    assertThat(old.read("web@before-failback", 0)).isEqualTo(3);
    old.write("web", 0, 4, SIZE);
    assertThat(fromOld.send("web").sentBytes()).isLessThan(MIB / 4);
    assertRefused(ProblemCode.CONFLICT, () -> fromFresh.send("www"));
    assertThat(vault.read("web", 0)).isEqualTo(4);

    fromFresh.breakingAfter(MIB / 4).failback(fresh.varve, "web");
    assertThat(fresh.read("www", 0)).isEqualTo(4);
  }

  @Test
  void anInterruptedFailbackTakesNothingOverAndIsRepeated() {
    failOver();

    for (String step : List.of("revert", "generation")) {
      assertThat(old.diesBefore(step, engine -> fromOld.failback(engine, "web"))).isTrue();
      assertRefused(ProblemCode.CONFLICT, () -> fromOld.send("web"));
    }
    fromOld.failback(old.varve, "web");

    assertThat(fromOld.send("web").problem()).isNull();
    assertThat(vault.read("web", 0)).isEqualTo(2);
    assertThat(vault.read("web@before-failback", 0)).isEqualTo(3);
  }

  @Test
  void aFailbackChangesNoUnrelatedDisk() {
    fresh.withDisk("web", MIB);

    assertRefused(ProblemCode.NOT_THE_BASE, () -> fromFresh.failback(fresh.varve, "web"));
  }

  @Test
  void aDiskThatTookTheNameOfAnotherIsNotRestoredInItsPlace() {
    old.varve.disks().rename(at("web"), "www");
    old.withDisk("web", MIB);
    fromOld.send("web");

    assertRefused(ProblemCode.CONFLICT, () -> fromFresh.restore("web", "web"));
  }
}
