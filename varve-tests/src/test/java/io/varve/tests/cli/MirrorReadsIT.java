// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assumptions.assumeThat;

import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.schedule.UpkeepEvent;
import io.varve.api.schedule.UpkeepEventKind;
import io.varve.api.schedule.UpkeepReport;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.ops.auth.Caller;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A long read keeps neither its own VM from starting, nor other VMs from being protected.
@Tag("libvirt")
class MirrorReadsIT {
  private static LibvirtDaemon daemon;
  private MirrorBed bed;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createHost() throws IOException {
    bed = new MirrorBed(daemon);
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  @ParameterizedTest
  @ValueSource(strings = {"files", "saved", "encrypted"})
  void aStartEndsTheReadAndTheSnapshotIsOfTheRunningVm(String kind) throws IOException {
    bed.define(
        VirtInstall.BIOS,
        "web",
        kind.equals("encrypted") ? bed.encryptedDisk("vda") : bed.disks("web"));
    assumeThat(bed.protect("web", "--plain-mirror"))
        .as("the hook needs root")
        .doesNotContain("cannot start");
    if (kind.equals("saved")) {
      bed.virsh("start web; managedsave web");
    }
    VmSnapshotOutcome outcome =
        bed.pull(
            "web",
            "a",
            "copy",
            () -> {
              if (bed.isOff("web")) {
                bed.virsh("start web; suspend web");
                bed.io("web", "write -P 5 0 4M");
              }
            });
    assertThat(outcome.reached()).isEqualTo(Consistency.CRASH);
    assertThat(bed.host.cli.ok("disk", "read", "p/web@a", "0", "512").bytes()).containsOnly(5);
    assertThat(bed.virsh("list --all")).doesNotContain("varve-read");
  }

  @Test
  void aKilledReadDelaysNoStart() throws IOException {
    bed.define("web");
    assumeThat(bed.protect("web", "")).as("the hook needs root").doesNotContain("cannot start");
    bed.killPull("web", "verify", false);
    Path reads = daemon.images().resolveSibling("libvirt/varve/reads");
    assertThat(reads).isNotEmptyDirectory();
    bed.virsh("start web --paused");
    assertThat(reads).isEmptyDirectory();
    bed.ok("upkeep");
    bed.pull("web", "a");
  }

  @Test
  void aSlowReadDelaysNoOtherVmAndKeepsTheTimeOfItsInstant() throws Exception {
    for (String vm : List.of("big", "web")) {
      bed.define(vm);
      bed.protect(vm, "--to other");
      bed.write(vm);
    }
    bed.host.protect("vault", "pooled");
    bed.host.write("p/pooled", 2);
    bed.host.passHours(24);
    Instant start = bed.host.config().clock().instant();
    AtomicBoolean first = new AtomicBoolean(true);
    CountDownLatch others = new CountDownLatch(2);
    Observer observer =
        new Observer() {
          @Override
          public void progress(String phase, long done, long total) {
            if (phase.startsWith("pull ") && first.getAndSet(false)) {
              assertThatCode(() -> assertThat(others.await(2, TimeUnit.MINUTES)).isTrue())
                  .doesNotThrowAnyException();
              bed.host.passHours(2);
            }
          }

          @Override
          public void event(Record event) {
            if (event instanceof UpkeepEvent each
                && each.kind() == UpkeepEventKind.COPIED
                && List.of("p/web", "p/pooled").contains(each.subject())) {
              others.countDown();
            }
          }
        };
    try (Varve varve = Varve.open(bed.host.config())) {
      UpkeepReport report =
          bed.host
              .dispatcher(varve)
              .client(Caller.trusted("ann", Channel.COMMAND))
              .call(ScheduleOperations.UPKEEP, new RunUpkeep(null, false), observer)
              .result();
      assertThat(report.ok()).as("%s", report).isTrue();
      assertThat(varve.snapshots().list(DiskAddress.parse("other/big")).getLast().created())
          .isBetween(start.minusSeconds(1), start.plus(Duration.ofHours(1)));
    }
  }
}
