// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static io.varve.ops.life.LossBed.REPLICAS;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.ApiException;
import io.varve.api.Observer;
import io.varve.api.recovery.HostRestoreVm;
import io.varve.api.recovery.RestoreHostBuilder;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoredHost;
import io.varve.engine.StepHook;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A host restore is killed at each step that no earlier run has reached, and repeated.
@Tag("essential")
@Tag("slow")
final class InterruptedHostRestoreTest {
  @TempDir(factory = MemoryFolder.class)
  Path root;

  private LossBed bed;

  private static final class Killed extends Error {
    private static final long serialVersionUID = 1;
  }

  @BeforeEach
  void start() throws IOException {
    bed = new LossBed(root);
  }

  @AfterEach
  void stop() throws IOException {
    bed.close();
  }

  /// A step counts once for each VM that is complete, so that each VM meets all of them.
  private void restoreDespiteKills(RestoreHostBuilder request, String expectedStep) {
    Set<String> seen = ConcurrentHashMap.newKeySet();
    Set<String> complete = ConcurrentHashMap.newKeySet();
    AtomicBoolean killed = new AtomicBoolean();
    bed.host.steps =
        (operation, step) -> {
          if (!killed.get()
              && Set.of("restore", "vm-record").contains(operation)
              && seen.add(step + " " + complete.size())) {
            killed.set(true);
            throw new Killed();
          }
        };
    Observer events =
        new Observer() {
          @Override
          public void progress(String phase, long doneBytes, long totalBytes) {}

          @Override
          public void event(Record event) {
            if (event instanceof HostRestoreVm vm) {
              complete.add(vm.name());
            }
          }
        };
    do {
      killed.set(false);
      try {
        RestoredHost result =
            bed.host.call(RestoreOperations.RESTORE_HOST, request.build(), events);
        assertThat(result.ok()).as("after %s: %s", seen, result).isTrue();
      } catch (Killed | ApiException e) {
        assertThat(killed).as(e.toString()).isTrue();
      }
    } while (killed.get());
    bed.host.steps = StepHook.NONE;
    assertThat(seen).anyMatch(step -> step.startsWith(expectedStep));
  }

  @Test
  void onANewHost() throws IOException {
    Map<String, GuestState> expected = bed.states();
    LossBed.delete(bed.pool);
    LossBed.delete(bed.images);
    bed.reinstall();

    restoreDespiteKills(bed.request(REPLICAS).takeOver(true), "register");

    assertThat(bed.states()).isEqualTo(expected);
  }

  @Test
  void afterALostSystemDrive() throws IOException {
    bed.write(2);
    Map<String, GuestState> newest = bed.states();
    bed.reinstall();

    restoreDespiteKills(bed.request(REPLICAS).takeOver(true), "reattach");

    assertThat(bed.states()).isEqualTo(newest);
    bed.assertProtected();
  }

  @Test
  void afterALostDataDriveThatHadNotAllImages() throws IOException {
    Map<String, GuestState> expected = bed.states();
    bed.domain("files").write("vdb", 3, 9);
    expected.put("files", bed.domain("files").read());
    LossBed.delete(bed.pool);
    Files.delete(bed.domain("files").files.get("vda"));

    restoreDespiteKills(bed.request(REPLICAS), "relocate");

    assertThat(bed.states()).isEqualTo(expected);
    bed.assertProtected();
  }

  @Test
  void onTheWayToAnEarlierState() throws IOException {
    Map<String, GuestState> good = bed.states();
    Instant before = bed.night();
    bed.write(66);
    bed.night();

    restoreDespiteKills(bed.request(REPLICAS).before(before).replace(true), "written");

    assertThat(bed.states()).isEqualTo(good);
    bed.assertProtected();
  }
}
