// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.Consistency;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class VmTextTest {
  private static final DiskView SHOP = Views.disk("shop", 1, "monday");

  private static List<String> taken(boolean quiesce, Consistency reached, List<String> left) {
    return taken(quiesce, reached, left, Duration.ofMillis(12));
  }

  private static List<String> taken(
      boolean quiesce, Consistency reached, List<String> left, Duration pause) {
    VmSnapshotOutcome outcome =
        new VmSnapshotOutcome(
            "web",
            "monday",
            List.of(),
            left,
            reached,
            pause,
            List.of(),
            left.stream()
                .map(device -> new ExcludedDisk(device, "file /" + device, true))
                .toList());
    return VmText.taken(outcome, new VmSnapshotSpec(quiesce, false), List.of(SHOP));
  }

  @Test
  void aSnapshotTellsWhatItIsAndWhereTheDiskLiesNow() {
    assertThat(taken(false, Consistency.CRASH, List.of()))
        .containsExactly(
            "web@monday: atomic snapshot of 1 disk; guest paused for 12 ms",
            "  crash-consistent: like the disks after a power failure",
            "  the file of main/shop is now /srv/varve/layers/shop.qcow2");
  }

  @Test
  void aPauseThatNobodyHasMeasuredIsNotTold() {
    assertThat(taken(false, Consistency.CRASH, List.of(), Duration.ZERO))
        .first()
        .isEqualTo("web@monday: atomic snapshot of 1 disk");
  }

  @Test
  void aSnapshotTellsWhatItIsNot() {
    assertThat(taken(true, Consistency.CRASH, List.of("vdb", "vdc")))
        .contains(
            "  crash-consistent; requested: quiesced",
            "  not in the snapshot: vdb (file /vdb)",
            "  not in the snapshot: vdc (file /vdc)");
  }

  @Test
  void aVmThatWasStartedWithAnOldPathIsTold() {
    assertThat(VmText.oldPaths(withOldPath(null), List.of(Path.of("/srv/varve"))))
        .hasSize(2)
        .first()
        .asString()
        .contains("vda has a snapshot open");
    assertThat(VmText.oldPaths(withOldPath("a verb was cut short"), List.of(Path.of("/srv/varve"))))
        .isEmpty();
  }

  private static VmView withOldPath(@Nullable String problem) {
    return new VmView(
        "web",
        "qmp:/run/web.qmp",
        VmStatus.RUNNING,
        "QEMU 10.0.2",
        List.of(
            new VmDiskView("vda", Path.of("/srv/varve/layers/old.qcow2"), null),
            new VmDiskView("vdb", Path.of("/srv/varve/layers/now.qcow2"), "main/a"),
            new VmDiskView("vdc", Path.of("/images/other.qcow2"), null)),
        List.of(),
        problem,
        null);
  }

  @Test
  void theStatesAreATreeThatEndsInYouAreHere() throws Exception {
    VmView vm =
        new VmView(
            "web",
            "qmp:/run/web.qmp",
            VmStatus.OFF,
            null,
            List.of(),
            List.of(
                state("one", null, true), state("two", "one", false), state("three", "two", false)),
            null,
            null);
    assertThat(VmText.tree(vm, false).stream().map(line -> line.marks() + line.node().name()))
        .containsExactly("one", "|- two", "|  `- three", "`- ");
  }

  private static VmSnapshotView state(String name, @Nullable String parent, boolean current) {
    return new VmSnapshotView(
        name, Instant.EPOCH, null, null, 0, List.of(), null, null, parent, current);
  }

  @Test
  void aVmThatCannotBeReachedHasAProblemWithItsCure() {
    VmView vm =
        new VmView(
            "web",
            "qmp:/run/web.qmp",
            VmStatus.UNREACHABLE,
            null,
            List.of(new VmDiskView("", Path.of("/srv/a.qcow2"), "main/a")),
            List.of(),
            "no VM listens there",
            "Start it.");
    assertThat(VmText.lines(vm))
        .containsExactly(
            "vm web: unreachable",
            "  address    qmp:/run/web.qmp",
            "  problem    no VM listens there",
            "  cure       Start it.",
            "  snapshots  none",
            "  DEVICE  DISK    FILE",
            "  -       main/a  /srv/a.qcow2");
  }
}
