// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

/// A program that gives one verb on a VM that runs, and ends before one of its steps. Nothing is
/// cleaned up, as after a kill.
final class LiveKillProgram {
  private static final int KILLED = 9;
  private static final String LOG = "killed.log";

  enum Verb {
    SNAPSHOT,
    QUIESCED,
    WITH_MEMORY,
    REVERT,
    REVERT_AND_KEEP,
    DELETE,
    CLONE
  }

  private LiveKillProgram() {}

  /// Runs it as a process of its own.
  ///
  /// @param past a snapshot of the VM that is deleted or gone back to
  /// @param next a name that is free
  /// @param steps how many it takes
  /// @return true if it ended before the verb did
  static boolean dies(Path home, String vm, Verb verb, String past, String next, int steps)
      throws IOException {
    int exit = run(home, vm, verb, past, next, steps);
    if (exit != 0 && exit != KILLED) {
      throw new AssertionError(verb + ": " + Files.readString(home.resolve(LOG)));
    }
    return exit == KILLED;
  }

  /// The same, and returns the exit code.
  static int run(Path home, String vm, Verb verb, String past, String next, int steps)
      throws IOException {
    Process process =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "--enable-native-access=ALL-UNNAMED",
                "-cp",
                System.getProperty("java.class.path"),
                LiveKillProgram.class.getName(),
                home.toString(),
                vm,
                verb.name(),
                past,
                next,
                Integer.toString(steps))
            .redirectErrorStream(true)
            .redirectOutput(home.resolve(LOG).toFile())
            .start();
    try {
      return process.waitFor();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted", e);
    } finally {
      process.destroyForcibly();
    }
  }

  public static void main(String[] words) {
    Path home = Path.of(words[0]);
    String vm = words[1];
    String past = words[3];
    String next = words[4];
    AtomicInteger left = new AtomicInteger(Integer.parseInt(words[5]));
    StepHook hook =
        (_, _) -> {
          if (left.getAndDecrement() == 0) {
            Runtime.getRuntime().halt(KILLED);
          }
        };
    EngineConfig config = EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db")));
    try (Varve varve = Varve.open(config.withSteps(hook))) {
      switch (Verb.valueOf(words[2])) {
        case SNAPSHOT -> varve.vms().snapshot(vm, next, VmSnapshotSpec.PLAIN);
        case QUIESCED -> varve.vms().snapshot(vm, next, new VmSnapshotSpec(true, false));
        case WITH_MEMORY -> varve.vms().snapshot(vm, next, new VmSnapshotSpec(false, true));
        case REVERT -> varve.vms().revert(vm, past, new VmRevertSpec(null, true, true));
        case REVERT_AND_KEEP -> varve.vms().revert(vm, past, new VmRevertSpec(next, true));
        case DELETE -> {
          varve.vms().delete(vm, past, null);
          varve.jobs().runAll(PoolBed.POOL);
        }
        case CLONE -> varve.vms().clone(vm, null, List.of(next), false);
      }
    }
  }
}
