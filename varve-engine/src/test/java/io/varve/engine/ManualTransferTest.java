// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.TestBed.BLOCK;
import static io.varve.engine.TestBed.MIB;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.Cadence;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.vm.FakeVm;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ManualTransferTest {
  @ParameterizedTest
  @CsvSource({"true, QUIESCED", "false, CRASH"})
  void itIsQuiescedLikeTheScheduledSnapshots(
      boolean quiesce, Consistency expected, @TempDir Path root) throws IOException {
    try (TestBed here = new TestBed(root.resolve("here")).withPool().withDisk("web", MIB);
        TestBed there = new TestBed(root.resolve("there")).withPool();
        FakeVm vm =
            new FakeVm("manual-" + root.getFileName(), here.varve.disks().path(at("web")))) {
      here.varve.vms().add("shop", vm.address());
      Keep keep = Keep.parse("7d");
      here.varve
          .schedules()
          .set(new Schedule(ScheduleSubject.vm("shop"), keep, Cadence.of(keep), 100, quiesce));
      vm.write("vda", 0, 1, BLOCK);

      new ReplicaLink(here, there).sendAll("vm:shop", Copies.Snapshotting.IF_CHANGED);

      assertThat(here.varve.vms().show("shop").snapshots())
          .extracting(VmSnapshotView::asked)
          .containsExactly(expected);
    }
  }
}
