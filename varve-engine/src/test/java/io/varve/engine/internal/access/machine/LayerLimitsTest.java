// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.EngineConfig;
import io.varve.engine.ProgressListener;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LayerLimitsTest {
  @TempDir Path home;

  private final List<Integer> trials = new ArrayList<>();
  private final List<String> warnings = new ArrayList<>();
  private Instant now = Instant.parse("2026-01-05T10:00:00Z");
  private String version = "libvirt 11.3.0";
  private int safe = 25;

  /// Null if the trial fails for another reason than its depth.
  private Boolean starts;

  private <T> T hypervisor(Class<T> type) {
    return type.cast(
        Proxy.newProxyInstance(
            type.getClassLoader(),
            new Class<?>[] {type},
            (_, method, arguments) ->
                switch (method.getName()) {
                  case "mostLayers" -> 200;
                  case "safeLayers" -> safe;
                  case "stored" -> hypervisor(StoredVm.class);
                  case "managerVersion" -> version;
                  case "startsWithLayers" -> trial((int) arguments[0]);
                  default -> throw new AssertionError(method);
                }));
  }

  private boolean trial(int layers) throws VmException {
    trials.add(layers);
    if (starts == null) {
      throw new VmException("permission\ndenied", "");
    }
    return starts;
  }

  private int limit() throws IOException {
    ProgressListener listener =
        new ProgressListener() {
          @Override
          public void progress(String phase, long doneBytes, long totalBytes) {}

          @Override
          public void warning(String message) {
            warnings.add(message);
          }
        };
    EngineConfig config = EngineConfig.of(home, null).withClock(() -> now).withProgress(listener);
    return new LayerLimits(config).of(hypervisor(RunningVm.class));
  }

  @Test
  void anUnaffectedVersionGetsNoTrial() throws IOException {
    safe = 200;
    assertThat(limit()).isEqualTo(200);
    assertThat(trials).isEmpty();
  }

  @Test
  void aPatchedVersionIsTriedOnce() throws IOException {
    starts = true;
    assertThat(limit()).isEqualTo(200);
    now = now.plus(Duration.ofDays(30));
    assertThat(limit()).isEqualTo(200);
    assertThat(trials).containsExactly(26);

    version = "libvirt 11.4.0";
    starts = false;
    assertThat(limit()).isEqualTo(25);
  }

  @Test
  void aPackageUpdateIsNoticedWithinAnHour() throws IOException {
    starts = false;
    assertThat(limit()).isEqualTo(25);
    starts = true;
    assertThat(limit()).isEqualTo(25);
    now = now.plus(Duration.ofHours(1));
    assertThat(limit()).isEqualTo(200);
    assertThat(warnings).isEmpty();
  }

  @Test
  void anInconclusiveTrialKeepsTheLimitAndSaysWhy() throws IOException {
    assertThat(limit()).isEqualTo(25);
    assertThat(limit()).isEqualTo(25);
    assertThat(trials).hasSize(1);
    assertThat(warnings).hasSize(2).allMatch(warning -> warning.endsWith("permission denied"));
  }
}
