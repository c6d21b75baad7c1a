// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.EngineConfig;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;

/// Determines the deepest chain with which a VM starts.
///
/// A distribution can patch a limit without changing the version, so a version with a known limit
/// is tested with a trial start. The home caches the result in three lines: the version, the
/// outcome, and for anything but a success the hour for which it is valid, so that a package update
/// is noticed.
public record LayerLimits(EngineConfig config) {
  /// No hypervisor has a lower limit.
  public static final int LOWEST = 25;

  private static final String FILE = "layer-trial";
  private static final String STARTS = "starts";
  private static final String FAILS = "fails";

  /// [RunningVm#safeLayers], unless the trial shows that the limit does not apply.
  public int of(RunningVm vm) throws VmException {
    int safe = vm.safeLayers();
    StoredVm stored = safe < vm.mostLayers() ? vm.stored() : null;
    if (stored == null) {
      return safe;
    }
    String version = stored.managerVersion();
    String outcome = outcome(stored, version, safe + 1);
    if (!outcome.equals(STARTS) && !outcome.equals(FAILS)) {
      warn("assuming that %s is limited to %d layers: %s".formatted(version, safe, outcome));
    }
    return outcome.equals(STARTS) ? vm.mostLayers() : safe;
  }

  /// Returns [#STARTS], [#FAILS], or why the trial was inconclusive.
  private String outcome(StoredVm stored, String version, int layers) throws VmException {
    Path file = config.home().resolve(FILE);
    String hour = Long.toString(Duration.ofMillis(config.clock().millis()).toHours());
    List<String> cached = read(file);
    if (cached.size() == 3
        && cached.get(0).equals(version)
        && (cached.get(1).equals(STARTS) || cached.get(2).equals(hour))) {
      return cached.get(1);
    }
    String outcome;
    try {
      outcome = stored.startsWithLayers(layers) ? STARTS : FAILS;
    } catch (NoAnswerException e) {
      throw e;
    } catch (VmException e) {
      outcome = String.valueOf(e.getMessage()).replaceAll("\\s+", " ");
    }
    try {
      AtomicFile.of(file).withoutFlush().write(version + "\n" + outcome + "\n" + hour + "\n");
    } catch (IOException e) {
      warn("cannot write " + file + ": " + e.getMessage());
    }
    return outcome;
  }

  private List<String> read(Path file) {
    try {
      return new String(Files.readAllBytes(file), StandardCharsets.UTF_8).lines().toList();
    } catch (NoSuchFileException _) {
      return List.of();
    } catch (IOException e) {
      warn("cannot read " + file + ": " + e.getMessage());
      return List.of();
    }
  }

  private void warn(String message) {
    config.progress().warning(message);
  }
}
