// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.snapshot.TakenSnapshot;
import io.varve.api.vm.Consistency;
import io.varve.api.vm.ExcludedDisk;
import io.varve.api.vm.TakenVmSnapshot;
import io.varve.api.vm.Vm;
import io.varve.api.vm.VmDisk;
import io.varve.api.vm.VmSnapshot;
import io.varve.api.vm.VmStatus;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.SpaceView;
import io.varve.ops.snapshot.SnapshotResults;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class VmTextTest {
  private static final TakenSnapshot SHOP =
      new TakenSnapshot(
          SnapshotResults.snapshot(
              new SnapshotView(
                  Views.id("monday"),
                  "main/shop",
                  "monday",
                  SnapshotKind.STORAGE,
                  null,
                  false,
                  Views.TIME,
                  null,
                  true,
                  true,
                  0,
                  Path.of("/srv/varve/layers/monday.qcow2"),
                  List.of(),
                  1,
                  SpaceView.NONE)),
          "/srv/varve/layers/shop.qcow2",
          null,
          null);

  private static List<String> taken(boolean quiesce, Consistency reached, List<String> left) {
    return taken(quiesce, reached, left, Duration.ofMillis(12));
  }

  private static List<String> taken(
      boolean quiesce, Consistency reached, List<String> left, Duration pause) {
    return VmText.taken(
        new TakenVmSnapshot(
            "web",
            "monday",
            quiesce ? Consistency.QUIESCED : Consistency.CRASH,
            reached,
            pause.toNanos() / 1000,
            List.of(SHOP),
            left,
            left.stream().map(device -> new ExcludedDisk(device, "file /" + device, true)).toList(),
            List.of(),
            null,
            null));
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
    Vm vm =
        new Vm(
            "web",
            "qmp:/run/web.qmp",
            VmStatus.RUNNING,
            null,
            List.of(),
            List.of(),
            List.of(),
            null,
            null,
            null,
            null,
            null,
            null,
            null,
            null);
    assertThat(VmText.oldPaths(vm, List.of("vda")))
        .hasSize(2)
        .first()
        .asString()
        .contains("vda has a snapshot open");
  }

  @Test
  void thePauseFollowsFromTheSizeOfTheMemory() {
    assertThat(VmText.pause("shop", "4.0 GiB", 4L << 30))
        .isEqualTo(
            "the guest of shop is paused while its memory is copied: at most 4.0 GiB, about 20.5 s"
                + " at 200 MiB/s");
  }

  @Test
  void theStatesAreATreeThatEndsInYouAreHere() throws Exception {
    Vm vm =
        new Vm(
            "web",
            "qmp:/run/web.qmp",
            VmStatus.OFF,
            null,
            List.of(),
            List.of(
                state("one", null, true), state("two", "one", false), state("three", "two", false)),
            List.of(),
            null,
            null,
            null,
            null,
            null,
            null,
            null,
            null);
    assertThat(VmText.tree(vm, false).stream().map(line -> line.marks() + line.node().name()))
        .containsExactly("one", "|- two", "|  `- three", "`- ");
  }

  private static VmSnapshot state(String name, @Nullable String parent, boolean current) {
    return new VmSnapshot(
        name,
        Instant.EPOCH,
        null,
        null,
        0,
        List.of(),
        null,
        null,
        parent,
        current,
        List.of(),
        List.of(),
        null,
        null,
        Map.of());
  }

  @Test
  void aVmThatCannotBeReachedHasAProblemWithItsCure() {
    Vm vm =
        new Vm(
            "web",
            "qmp:/run/web.qmp",
            VmStatus.UNREACHABLE,
            null,
            List.of(new VmDisk(null, "/srv/a.qcow2", "main/a")),
            List.of(),
            List.of(),
            "no VM listens there",
            "Start it.",
            null,
            null,
            null,
            null,
            null,
            null);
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
