// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import io.varve.api.ApiException;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.vm.TakenVmSnapshot;
import io.varve.api.vm.VmGroupOperations;
import io.varve.api.vm.VmOperations;
import io.varve.engine.model.VmSnapshotView;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A VM in a pool that gets a second disk outside the pools.
class SnapshotCoverageTest {
  @TempDir Path folder;

  private PolicyBed bed;
  private SimulatedDomain web;
  private Path added;
  private int snapshots;

  @BeforeEach
  void start() throws IOException {
    bed = new PolicyBed(folder, true);
    web = bed.define("web");
    snapshot(Map.of("adopt", true));
    added = bed.image();
    web.files.put("vdb", added);
  }

  @AfterEach
  void stop() {
    bed.close();
  }

  private TakenVmSnapshot snapshot(Map<String, ?> options) {
    Map<String, Object> fields = new HashMap<>(options);
    fields.putAll(Map.of("vm", "web", "name", "s" + ++snapshots));
    return bed.call(VmOperations.SNAPSHOT, fields);
  }

  private static String code(Runnable request) {
    return catchThrowableOfType(ApiException.class, request::run).problem().code();
  }

  private List<VmSnapshotView> taken() {
    return bed.ops.varve().vms().show("web").snapshots();
  }

  private boolean upkeepFails() {
    RunUpkeep request = new RunUpkeep(null, false);
    return bed.ops.call(ScheduleOperations.UPKEEP, request).failedPart(request) != null;
  }

  @Test
  void aNewDiskMustBeAdopted() throws IOException {
    int before = taken().size();
    assertThat(code(() -> snapshot(Map.of()))).isEqualTo("disk-uncovered");
    assertThat(code(() -> snapshot(Map.of("force", true)))).isEqualTo("disk-uncovered");
    assertThat(taken()).hasSize(before);
    Path directory = added.toRealPath().getParent();

    TakenVmSnapshot both = snapshot(Map.of("adopt", true));

    assertThat(both.snapshots()).hasSize(2);
    assertThat(both.adoption().undo()).isEqualTo("varve vm release web --to " + directory);
    assertThat(both.adoption().partial()).isTrue();
  }

  @Test
  void anExclusionInTheRequestAppliesOnce() {
    assertThat(snapshot(Map.of("adopt", true, "exclude", List.of("vdb"))).notInPool())
        .containsExactly("vdb");
    assertThat(web.files).containsEntry("vdb", added);
    assertThat(code(() -> snapshot(Map.of()))).isEqualTo("disk-uncovered");

    snapshot(Map.of("adopt", true));
    assertThat(snapshot(Map.of("exclude", List.of("vdb"))).snapshots()).hasSize(1);
    assertThat(snapshot(Map.of()).snapshots()).hasSize(2);
    assertThat(code(() -> snapshot(Map.of("exclude", List.of("vda", "vdb")))))
        .isEqualTo("vm-refused");
  }

  @Test
  void anUnknownDeviceIsRefusedBeforeTheAdoption() {
    assertThat(code(() -> snapshot(Map.of("adopt", true, "exclude", List.of("vbd")))))
        .isEqualTo("invalid-request");
    assertThat(web.files).containsEntry("vdb", added);
  }

  @Test
  void aStoredExclusionIsOfOneImage() throws IOException {
    bed.protect("web", Map.of("exclude", List.of("vdb")));
    assertThat(snapshot(Map.of()).snapshots()).hasSize(1);
    assertThat(snapshot(Map.of("adopt", true)).snapshots()).hasSize(1);

    web.files.put("vdb", bed.image());
    assertThat(code(() -> snapshot(Map.of()))).isEqualTo("disk-uncovered");
  }

  @Test
  void aMarkedDiskIsNotAdopted() {
    web.marked = Set.of("vdb");
    assertThat(snapshot(Map.of("adopt", true)).notInPool()).containsExactly("vdb");
    assertThat(web.files).containsEntry("vdb", added);
  }

  @Test
  void aMarkedDiskInAPoolIsOnlyInScheduledSnapshots() throws IOException {
    snapshot(Map.of("adopt", true));
    web.marked = Set.of("vdb");
    assertThat(snapshot(Map.of()).snapshots()).hasSize(1);

    web.write("vdb", 0, 1);
    bed.protect("web", Map.of("keep", "7d"));
    assertThat(taken().getLast().name()).startsWith("auto-");
    assertThat(taken().getLast().excluded()).isEmpty();
  }

  @Test
  void aListFollowsTheSameRules() throws IOException {
    bed.define("db");
    bed.call(VmOperations.SNAPSHOT, Map.of("vm", "db", "name", "first", "adopt", true));
    List<String> vms = List.of("web", "db");
    assertThat(code(() -> bed.call(VmGroupOperations.SNAPSHOT, Map.of("vms", vms, "name", "a"))))
        .isEqualTo("disk-uncovered");

    snapshot(Map.of("adopt", true));
    assertThat(
            bed.call(
                    VmGroupOperations.SNAPSHOT,
                    Map.of("vms", vms, "name", "b", "exclude", List.of("vdb")))
                .vms())
        .allSatisfy(vm -> assertThat(vm.snapshots()).hasSize(1));
  }

  @Test
  void aScheduleKeepsSnapshottingTheOtherDisksAndFails() throws IOException {
    bed.protect("web", Map.of("keep", "7d"));
    int before = taken().size();
    web.write("vda", 0, 1);
    bed.advanceOneDay();
    assertThat(upkeepFails()).isTrue();
    assertThat(taken()).hasSize(before + 1);
    assertThat(bed.findings(FindingCode.DISK_UNCOVERED)).hasSize(1);

    web.marked = Set.of("vdb");
    bed.advanceOneDay();
    assertThat(upkeepFails()).isFalse();
    assertThat(bed.findings(FindingCode.DISK_UNCOVERED)).isEmpty();
  }
}
