// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.HoldView;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.replica.ReplicaReader;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A live restore holds its snapshot on the replica's host, over the read protocol.
class RestoreHoldsTest {
  private static final UUID FIRST = new UUID(0, 1);
  private static final UUID SECOND = new UUID(0, 2);
  private static final DiskAddress GOOD = at("web@good");

  @TempDir Path root;
  private TestBed here;
  private TestBed there;
  private ReplicaLink link;
  private UUID snapshot;

  @BeforeEach
  void replicate() {
    here = new TestBed(root.resolve("here")).withPool().withDisk("web", MIB);
    there = new TestBed(root.resolve("there")).withPool();
    here.write("web", 0, 1, BLOCK);
    here.varve.snapshots().create(at("web"), "good", SnapshotKindChoice.AUTO);
    here.write("web", 0, 2, BLOCK);
    link = new ReplicaLink(here, there).as("host");
    link.send("web");
    snapshot =
        link.read(ReplicaReader::list)
            .disk("web")
            .flatMap(disk -> disk.snapshotNamed("good"))
            .orElseThrow()
            .id();
  }

  @AfterEach
  void close() {
    here.close();
    there.close();
  }

  private static void over(ReplicaLink link, Consumer<ReplicaReader> request) {
    link.read(reader -> {
      request.accept(reader);
      return true;
    });
  }

  private List<String> holders() {
    return there.varve.snapshots().holds(at("web")).stream().map(HoldView::holder).toList();
  }

  @Test
  void aSnapshotStaysUntilItsLastRestoreHasEnded() {
    over(link, reader -> reader.hold(snapshot, FIRST, "web on a"));
    over(link, reader -> reader.hold(snapshot, SECOND, "web on b"));
    over(link, reader -> reader.release(FIRST));
    here.write("web", 0, 3, BLOCK);
    link.send("web");

    assertThatThrownBy(() -> there.varve.snapshots().delete(List.of(GOOD)))
        .hasMessageContaining("live restore of web on b");
    assertThatThrownBy(() -> there.varve.disks().delete(at("web"), true))
        .hasMessageContaining("live restore of web on b");

    over(link, reader -> reader.release(SECOND));
    there.varve.snapshots().delete(List.of(GOOD));
  }

  @Test
  void aUsersHoldIsIndependentAndAnAdministratorCanEndBoth() {
    there.varve.snapshots().hold(GOOD, "ann", "");
    over(link, reader -> reader.hold(snapshot, FIRST, "web on a"));
    over(link, reader -> reader.release(FIRST));
    assertThat(holders()).containsExactly("ann");

    over(link, reader -> reader.hold(snapshot, FIRST, "web on a"));
    there.varve.snapshots().release(GOOD);
    assertThat(holders()).containsExactly("live restore of web on a");
    there.varve.snapshots().release(GOOD);
    assertThat(holders()).isEmpty();
  }

  @Test
  void aKeyHoldsAndReleasesOnlyItsOwnReplicas() {
    ReplicaLink other = link.as("other");
    assertThatThrownBy(() -> over(other, reader -> reader.hold(snapshot, SECOND, "x")))
        .hasMessageContaining("no readable replica");
    over(link, reader -> reader.hold(snapshot, FIRST, "web on a"));
    over(other, reader -> reader.release(FIRST));
    assertThat(holders()).containsExactly("live restore of web on a");
  }
}
