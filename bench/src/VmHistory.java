// SPDX-License-Identifier: Apache-2.0

import io.varve.catalog.SqliteCatalog;
import io.varve.cli.Main;
import io.varve.cli.Terminal;
import io.varve.engine.EngineConfig;
import io.varve.engine.Schedules;
import io.varve.engine.Varve;
import io.varve.engine.model.UpkeepEvent;
import java.io.ByteArrayOutputStream;
import java.io.InputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;

/// Protects the domains of `bench/vms`, and runs upkeep with a clock that is set back.
///
/// Arguments: the number of VMs, the hours of history, and its end in seconds since the epoch.
final class VmHistory {
  private VmHistory() {}

  public static void main(String[] arguments) {
    int vms = Integer.parseInt(arguments[0]);
    int hours = Integer.parseInt(arguments[1]);
    Instant end = Instant.ofEpochSecond(Long.parseLong(arguments[2]));
    for (int vm = 1; vm <= vms; vm++) {
      String to = vm % 2 == 0 ? "repo::offsite" : "vault";
      run(
          end.minus(Duration.ofHours(hours)),
          "vm protect vm%d --pool main --keep 24h,7d --to %s".formatted(vm, to));
    }
    for (int age = hours - 1; age >= 0; age--) {
      // The rule keeps only one snapshot of each earlier day.
      if (age < 24 || age % 24 == 0) {
        System.err.printf("vms: upkeep of %d VMs, %d h ago%n", vms, age);
        Instant time = end.minus(Duration.ofHours(age));
        if (age % 24 == 0) {
          run(time, "upkeep");
        } else {
          runSchedules(time);
        }
      }
    }
    System.exit(0);
  }

  private static InstantSource clockAt(Instant time) {
    return InstantSource.offset(InstantSource.system(), Duration.between(Instant.now(), time));
  }

  /// The next whole upkeep sends these snapshots together.
  private static void runSchedules(Instant time) {
    Path home = Path.of(System.getenv("VARVE_HOME"));
    EngineConfig config = EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db")));
    try (Varve varve = Varve.open(config.withClock(clockAt(time)))) {
      varve.schedules().run(null, false, VmHistory::requireSuccess, Schedules.Hooks.NONE);
    }
  }

  private static void requireSuccess(UpkeepEvent event) {
    if (event.kind() == UpkeepEvent.Kind.FAILED) {
      throw new IllegalStateException(event.toString());
    }
  }

  private static void run(Instant time, String command) {
    ByteArrayOutputStream output = new ByteArrayOutputStream();
    Terminal terminal =
        new Terminal(
            InputStream.nullInputStream(),
            output,
            output,
            Terminal.Tty.NONE,
            System.getenv(),
            clockAt(time));
    if (Main.run(terminal, command.split(" ")) != 0) {
      throw new IllegalStateException("varve " + command + " failed:\n" + output);
    }
  }
}
