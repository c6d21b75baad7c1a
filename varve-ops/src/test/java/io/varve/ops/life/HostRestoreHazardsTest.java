// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static io.varve.api.recovery.HostRestoreState.FAILED;
import static io.varve.ops.life.LossBed.REPOSITORY;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.recovery.RestoreHost;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.recovery.RestoreRequest;
import io.varve.engine.StepHook;
import io.varve.engine.model.PoolSpec;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Situations in which a host restore could succeed with other data than was asked for.
final class HostRestoreHazardsTest {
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

  @ParameterizedTest
  @ValueSource(strings = {"app", "files"})
  void anInterruptedRestoreOfOneDiskDoesNotPassForAnEarlierState(String vm) throws IOException {
    GuestState saved = bed.domain(vm).read();
    Instant before = bed.night();
    bed.write(2);
    Files.delete(bed.domain(vm).files.get("vda"));
    interrupt(bed.request(REPOSITORY), vm.equals("app") ? "define" : "guarded");

    RestoreHost.Builder request = bed.request(REPOSITORY).before(before).replace(true);
    assertThat(LossBed.names(bed.attempt(request), FAILED)).containsExactly(vm);

    bed.host.call(RestoreOperations.RESUME, new RestoreRequest(vm, null));
    assertThat(bed.restore(request)).containsExactly(vm);
    assertThat(bed.domain(vm).read()).isEqualTo(saved);
  }

  private void interrupt(RestoreHost.Builder request, String last) {
    bed.host.steps =
        (operation, step) -> {
          if (operation.equals("restore") && step.equals(last)) {
            throw new Killed();
          }
        };
    assertThatThrownBy(() -> bed.attempt(request))
        .isInstanceOfAny(Killed.class, ApiException.class);
    bed.host.steps = StepHook.NONE;
  }

  @Test
  void aGuestThatIsDamagedAgainIsReturnedAgain() throws IOException {
    Map<String, GuestState> good = bed.states();
    RestoreHost.Builder request = bed.request(REPOSITORY).before(bed.night()).replace(true);
    bed.write(66);
    bed.restore(request);
    bed.write(67);

    interrupt(request, "begin");
    assertThat(bed.restore(request)).containsExactly("app", "files");

    assertThat(bed.states()).isEqualTo(good);
  }

  @Test
  void anIncompleteRestoreReturnsNoVmTwice() throws IOException {
    Instant before = bed.night();
    bed.write(66);
    bed.reinstall();
    RestoreHost.Builder request = bed.request(REPOSITORY).before(before).replace(true);
    bed.restore(request);
    bed.write(3);
    Map<String, GuestState> used = bed.states();

    assertThat(bed.restore(request.takeOver(true))).isEmpty();

    assertThat(bed.states()).isEqualTo(used);
  }

  @Test
  void aReinstalledSystemGetsNoFirmwareStateThatARestoreHasDiscarded() throws IOException {
    Map<String, GuestState> good = bed.states();
    Instant before = bed.night();
    bed.write(66);
    for (String vm : List.of("app", "files")) {
      Files.writeString(bed.domain(vm).variables, "an intruder's");
    }
    bed.night();
    bed.restore(bed.request(REPOSITORY).before(before).replace(true));
    assertThat(bed.states()).isEqualTo(good);
    bed.reinstall();

    bed.restore(bed.request(REPOSITORY).takeOver(true));

    assertThat(bed.states()).isEqualTo(good);
  }

  @Test
  void thePlanNamesAPoolThatWasNotRescanned() throws IOException {
    bed.write(2);
    GuestState newest = bed.domain("app").read();
    Path aside = Files.move(bed.pool, root.resolve("aside"));
    bed.reinstall();
    bed.host.varve.pools().forget("main", true);
    LossBed.delete(bed.pool);
    Files.move(aside, bed.pool);
    bed.host.varve.pools().create(PoolSpec.virtual("other", root.resolve("other")));
    RestoreHost.Builder request =
        RestoreHost.of(REPOSITORY, "other")
            .libvirt(bed.host.libvirt.uri())
            .except(List.of("files"));

    bed.attempt(request.build().toBuilder().dryRun(true));
    assertThat(bed.host.warnings).anyMatch(each -> each.endsWith("pool rescan " + bed.pool));

    bed.host.varve.pools().rescan(bed.pool);
    bed.restore(request);
    assertThat(bed.domain("app").read()).isEqualTo(newest);
  }
}
