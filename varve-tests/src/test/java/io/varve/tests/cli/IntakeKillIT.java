// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmIntakes;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.Shards;
import java.io.IOException;
import java.util.LinkedHashSet;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/// Kills an intake of two disks before each of its steps.
@Tag("libvirt")
@Shards(2)
class IntakeKillIT {
  private static LibvirtDaemon daemon;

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

  private static final class Killed extends Error {
    private static final long serialVersionUID = 1L;
  }

  @ParameterizedTest
  @CsvSource({"true,''", "false,--disk-only"})
  void aRepeatedIntakeCompletesIt(boolean running, String options) throws IOException {
    try (OtherToolsBed bed = new OtherToolsBed(daemon, "qcow2", "vda", "vdb")) {
      bed.power(running);
      Set<String> tried = new LinkedHashSet<>();
      boolean killed = true;
      while (killed) {
        bed.deleteSnapshots();
        String name = bed.libvirtSnapshot(options);
        bed.write();
        killed = takeIn(bed, tried);
        if (!bed.virsh("domstate web").contains("paused")) {
          bed.write();
        }
        bed.ok("vm take-in web");
        assertThatCode(bed::assertData).as("%s", tried).doesNotThrowAnyException();
        assertThat(bed.virsh("domstate web")).doesNotContain("paused");
        assertThat(bed.folder.resolve("pool/layers"))
            .isDirectoryNotContaining(file -> !file.toString().endsWith(".qcow2"));
        bed.ok("vm revert web@%s --dry-run%s".formatted(name, running ? " --resume" : ""));
      }
      assertThat(tried).hasSizeGreaterThan(10);
      bed.assertProtected();
    }
  }

  /// Returns true if it was killed, at the first step that has not been tried. The switches of the
  /// two disks count separately.
  private static boolean takeIn(OtherToolsBed bed, Set<String> tried) throws IOException {
    AtomicInteger switched = new AtomicInteger();
    StepHook hook =
        (operation, step) -> {
          String name = operation + "/" + step;
          boolean selected =
              name.startsWith("vm-take-in")
                  || (switched.get() == 0 && name.matches("(handover|snapshot-take-in).*"));
          if (selected && tried.add(name + switched)) {
            throw new Killed();
          }
          if (name.equals("vm-take-in/commit")) {
            switched.incrementAndGet();
          }
        };
    try (Varve varve = Varve.open(bed.host.config().withSteps(hook))) {
      Internals.of(varve).intakes().takeIn("web", VmIntakes.Mode.LOSSLESS);
      return false;
    } catch (Killed _) {
      return true;
    }
  }
}
