// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.copy.CopyOperations;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.relocate.RelocateOperations;
import io.varve.api.relocate.RelocationReport;
import io.varve.api.scrub.ScrubOperations;
import io.varve.api.vm.VmOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.StepHook;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.view.Internals;
import io.varve.ops.OpsBed;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// A VM whose mirrors are on a backup drive keeps its copies when its set-up changes.
@Tag("essential")
@Tag("slow")
class SetUpChangeTest {
  @TempDir Path folder;

  @TempDir(factory = MemoryFolder.class)
  Path drive;

  private SetUpBed bed;
  private SimulatedDomain web;
  private int days;

  /// The name of the first disk, and of its replica.
  private String first = "web";

  /// The contents of each scheduled snapshot.
  private final Map<String, Map<String, List<Integer>>> states = new LinkedHashMap<>();

  private static final class Crash extends Error {
    private static final long serialVersionUID = 1;
  }

  @BeforeEach
  void open() throws IOException {
    bed = new SetUpBed(folder, drive);
    web = bed.define("web", "vda", "vdb");
  }

  @AfterEach
  void close() throws IOException {
    bed.close();
  }

  private void mirror(Map<String, ?> more) throws IOException {
    Map<String, Object> settings = new HashMap<>(Map.of("pool", "backup", "keep", "3d"));
    settings.putAll(more);
    assertThat(bed.rule(settings).ok()).isTrue();
    remember();
    day();
  }

  private void day() throws IOException {
    days++;
    for (String device : web.files.keySet()) {
      web.write(device, days % 8, days + device.charAt(2));
    }
    bed.nextDay();
    remember();
  }

  private void remember() throws IOException {
    states.put(scheduled("backup/" + first).getLast(), web.read().disks());
  }

  private List<String> scheduled(String disk) {
    return bed.snapshots(disk).stream().filter(name -> name.startsWith("auto-")).toList();
  }

  private RelocationReport adopt(String pool, boolean dryRun) {
    return bed.call(
        RelocateOperations.ADOPT_VM,
        Map.of("domain", bed.address("web"), "pool", pool, "dryRun", dryRun));
  }

  private RelocationReport move(String pool) {
    return bed.call(RelocateOperations.MOVE_VM, Map.of("vm", "web", "to", pool));
  }

  private List<String> destinations() {
    return Internals.of(bed.host.varve).vmDirectory().destinations("web");
  }

  private void assertDriveRestores(int count) throws IOException {
    List<String> all = List.copyOf(states.keySet());
    for (String snapshot : all.subList(all.size() - count, all.size())) {
      assertThat(bed.restore("backup/web", snapshot)).as(snapshot).isEqualTo(states.get(snapshot));
    }
  }

  private void assertSound() {
    assertThat(bed.call(DoctorOperations.EXAMINE, Map.of()).pools())
        .allSatisfy(pool -> assertThat(pool.ailments()).isEmpty());
    assertThat(bed.host.problems()).isEmpty();
  }

  private void assertBackupsContinue() throws IOException {
    assertSound();
    assertDriveRestores(2);
    assertRetentionContinues();
    assertDriveRestores(3);
  }

  /// A replica expires its snapshots before it receives the day's.
  private void assertRetentionContinues() throws IOException {
    day();
    day();
    day();
    assertThat(scheduled("main/" + first)).hasSize(3);
    assertThat(scheduled("backup/" + first))
        .containsAll(scheduled("main/" + first))
        .hasSizeLessThan(5);
  }

  @Test
  void adoptionLeavesTheHistoryOnTheDrive() throws IOException {
    bed.host.varve.pools().create(PoolSpec.virtual("usb", folder.resolve("usb")));
    mirror(Map.of("to", List.of("usb")));
    bed.call(ScrubOperations.SCRUB, Map.of("pool", "backup"));
    RelocationReport plan = adopt("main", true);
    assertThat(destinations()).containsExactly("usb");

    RelocationReport done = adopt("main", false);

    assertThat(done.disks()).isEqualTo(plan.disks()).allMatch(disk -> disk.copyBytes() > 0);
    assertThat(done.notes()).isEqualTo(plan.notes());
    assertThat(web.files.values()).allMatch(file -> file.startsWith(bed.host.folder));
    assertThat(destinations()).containsExactly("backup", "usb");
    assertThat(bed.call(ScrubOperations.SCRUB, Map.of("pool", "backup")).ok()).isTrue();
    assertBackupsContinue();
    assertThat(scheduled("usb/web")).containsExactlyElementsOf(states.keySet());

    assertThat(bed.rule(Map.of("quiesce", false, "at", "03:00")).ok()).isTrue();
    assertThat(destinations()).containsExactly("backup", "usb");
  }

  @ParameterizedTest
  @CsvSource({
    "disk-move, switch, 2",
    "disk-move, follow, 1",
    "disk-move, replica, 2",
    "disk-move, replica, 6",
    "disk-move, commit, 2",
    "vm-adopt, mirrors, 1"
  })
  void aRepeatedAdoptionCompletesAKilledOne(String operation, String step, int occurrence)
      throws IOException {
    mirror(Map.of());
    AtomicInteger seen = new AtomicInteger();
    bed.host.steps =
        (name, at) -> {
          if (name.equals(operation) && at.equals(step) && seen.incrementAndGet() == occurrence) {
            throw new Crash();
          }
        };
    assertThatThrownBy(() -> adopt("main", false)).isInstanceOf(Crash.class);
    bed.host.steps = StepHook.NONE;
    assertThat(bed.host.problems()).isNotEmpty();

    adopt("main", false);

    assertSound();
    day();
    assertDriveRestores(3);
  }

  @Test
  void aVmThatWasAdoptedOnTheDriveLeavesItsHistoryThere() throws IOException {
    mirror(Map.of());
    adopt("backup", false);

    move("main");

    assertBackupsContinue();
  }

  @Test
  void mirrorsThatMoveBesideTheImagesLeaveAReplica() throws IOException {
    mirror(Map.of());
    assertThat(
            OpsBed.refusal(() ->
                bed.call(
                    RelocateOperations.MOVE_DISK,
                    Map.of("pool", "backup", "disk", "web", "to", "main"))))
        .isEqualTo("not-allowed-here");

    move("main");

    assertBackupsContinue();
  }

  @Test
  void theReplicaHasDeletedSnapshotsMergedAndFormerDisksWhole() throws IOException {
    mirror(Map.of("keep", "7d"));
    bed.call(VmOperations.SNAPSHOT, Map.of("vm", "web", "name", "gone"));
    web.files.remove("vdb");
    bed.call(VmOperations.SNAPSHOT, Map.of("vm", "web", "name", "without"));
    bed.call(
        ProtectionOperations.PROTECT, Map.of("vm", "web", "forgetDisk", List.of("backup/web-vdb")));
    day();
    bed.call(VmOperations.DELETE_SNAPSHOT, Map.of("vm", "web", "snapshot", "gone"));

    move("main");

    assertSound();
    assertThat(bed.snapshots("backup/web")).isEqualTo(bed.snapshots("main/web"));
    day();
    assertDriveRestores(4);
  }

  @Test
  void aVmDoesNotMoveIntoItsDestination() throws IOException {
    mirror(Map.of("to", List.of("main")));

    assertThat(OpsBed.refusal(() -> move("main"))).isEqualTo("not-allowed-here");
    assertThat(OpsBed.refusal(() -> adopt("main", false))).isEqualTo("not-allowed-here");

    bed.call(CopyOperations.FORGET, Map.of("what", "vm:web", "to", "main"));
    for (String disk : List.of("web", "web-vdb")) {
      bed.host.varve.disks().rename(DiskAddress.disk("main", disk), "old-" + disk);
    }
    adopt("main", false);
    assertThat(destinations()).containsExactly("backup");
    assertDriveRestores(2);
  }

  @Test
  void aMoveBetweenOtherPoolsLeavesNothing() throws IOException {
    assertThat(bed.rule(Map.of("pool", "main", "keep", "3d")).ok()).isTrue();

    move("backup");

    assertThat(bed.host.varve.disks().list("main")).isEmpty();
    assertThat(destinations()).isEmpty();
    bed.nextDay();
  }

  @Test
  void aReleasedVmIsMirroredAgainBesideItsReplica() throws IOException {
    mirror(Map.of());
    adopt("main", false);
    List<String> history = bed.snapshots("backup/web");

    Path released = Files.createDirectory(folder.resolve("released"));
    bed.call(RelocateOperations.RELEASE_VM, Map.of("vm", "web", "to", released.toString()));
    bed.nextDay();
    bed.nextDay();

    assertThat(bed.snapshots("backup/web")).isEqualTo(history);
    List<String> mirrors =
        Internals.of(bed.host.varve).vmDirectory().find("web").orElseThrow().disks();
    assertThat(mirrors).hasSize(2).allMatch(disk -> disk.startsWith("backup/"));
    assertThat(scheduled(mirrors.getFirst())).hasSize(2);
  }

  @Test
  void aRenamedVmKeepsItsReplicaAndItsRetention() throws IOException {
    mirror(Map.of());
    adopt("main", false);

    bed.call(VmOperations.RENAME, Map.of("vm", "web", "name", "www"));
    first = "www";

    assertRetentionContinues();
  }
}
