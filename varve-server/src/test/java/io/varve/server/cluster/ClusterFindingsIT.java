// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.cluster.ClusterOperations;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.HookOperations;
import io.varve.api.hook.SetHook;
import io.varve.api.schedule.RunUpkeep;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.view.Internals;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.io.TempDir;

/// The rows of `FindingTableIT` for the members of a cluster.
@Tag("cluster")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
@Tag("essential")
class ClusterFindingsIT {
  private ClusterBed bed;
  private ClusterBed.Node h1;
  private HostFindings findings;
  private Path hookLog;

  @BeforeAll
  void start(@TempDir Path folder) throws IOException {
    bed = ClusterBed.of(folder, 3);
    bed.awaitHealthy();
    h1 = bed.host(1);
    findings = new HostFindings(h1);
    for (String pool : List.of("shared", "own")) {
      h1.varve().pools().create(PoolSpec.virtual(pool, folder.resolve(pool)));
      h1.varve().disks().create(pool, "a", DiskSpec.of(1 << 20));
    }
    Internals.of(h1.varve()).sharedPools().share("shared", true);
    hookLog = folder.resolve("hook.log");
    h1.call(
        HookOperations.SET,
        new SetHook(
            "log",
            HookEvent.FAILURE,
            null,
            "/bin/cat >>" + hookLog,
            null,
            null,
            false,
            List.of(),
            null,
            null,
            null,
            null,
            null));
  }

  @AfterAll
  void stop() throws IOException {
    if (bed != null) {
      bed.close();
    }
  }

  @Test
  @Order(0)
  void aHostThatCouldNotRunAHookPutsATakeoverAtRisk() throws IOException {
    Path program = hookLog.resolveSibling("flush");
    h1.call(
        HookOperations.SET,
        new SetHook(
            "flush",
            HookEvent.BEFORE_SNAPSHOT,
            null,
            program.toString(),
            null,
            null,
            false,
            List.of(),
            null,
            null,
            null,
            null,
            null));

    h1.command(ScheduleOperations.UPKEEP, new RunUpkeep(null, false));

    ClusterBed.await("the stored result", () -> findings.has(FindingCode.TAKEOVER_AT_RISK));
    AttentionItem risk = findings.only(FindingCode.TAKEOVER_AT_RISK);
    Files.copy(Path.of("/bin/true"), program);
    findings.follow(risk.fix(), DoctorOperations.EXAMINE);
  }

  @Test
  @Order(1)
  void aLostQuorumIsOneFinding() throws IOException {
    bed.host(2).kill();
    bed.host(3).kill();

    findings.only(FindingCode.NO_QUORUM);
    assertThatThrownBy(() -> h1.command(ScheduleOperations.UPKEEP, new RunUpkeep("shared", false)))
        .hasMessageContaining("did not run in shared pools");
    assertThat(hookLog).content().containsOnlyOnce("no-quorum");

    bed.host(2).start();
    bed.host(3).start();
    bed.awaitHealthy();
    findings.awaitNone();
  }

  @Test
  @Order(2)
  void aMemberIsDownUntilItStartsOrIsRemoved() throws IOException {
    bed.host(3).stop();

    AttentionItem down = findings.only(FindingCode.MEMBER_DOWN);
    assertThat(h1.command(ScheduleOperations.UPKEEP, new RunUpkeep(null, false)).findings())
        .contains(down);
    assertThat(hookLog).content().containsOnlyOnce("member-down");

    bed.host(3).start();
    findings.awaitNone();

    bed.host(3).stop();
    findings.follow(
        findings.only(FindingCode.MEMBER_DOWN).alternatives().getFirst(), ClusterOperations.REMOVE);
  }
}
