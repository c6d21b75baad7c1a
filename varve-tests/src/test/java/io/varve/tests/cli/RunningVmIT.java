// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.GuestNumbers;
import io.varve.testkit.GuestSetup;
import io.varve.testkit.QemuGuest;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The packaged program beside a VM of plain QEMU, whose guest writes all the time.
@Tag("interop")
@Tag("guest")
class RunningVmIT {
  @TempDir Path folder;

  @Test
  void aGuestWritesOnWhileSnapshotsComeAndGo() throws Exception {
    PackagedProgram program = new PackagedProgram(folder);
    // What needs no VM is done in this process, which is warm.
    Cli varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    varve.ok("disk", "create", "a", "32M");
    varve.ok("disk", "create", "b", "32M");
    try (QemuGuest guest = QemuGuest.boot(GuestSetup.on(file(varve, "a"), file(varve, "b")))) {
      String address = "qmp:" + guest.monitor(0);
      assertThat(program.bash("varve snapshot create a@one").err())
          .contains("varve vm add NAME " + address + "\n");

      program.ok("varve vm add shop %s; varve snapshot create a@one".formatted(address));
      guest.awaitProgress();
      program.ok("varve vm snapshot shop@two");
      guest.awaitProgress();
      program.ok("varve snapshot delete a@one --yes");
      guest.awaitProgress();
      assertThat(varve.ok("vm", "show", "shop").out())
          .contains("@two", file(varve, "a").toString(), file(varve, "b").toString());
    }
    long two = GuestNumbers.requireWhole(folder, state(varve, "a@two"), state(varve, "b@two"));
    assertThat(GuestNumbers.requireWhole(folder, file(varve, "a"), file(varve, "b")))
        .isGreaterThan(two);
    checkEachLayer();
  }

  private static Path file(Cli varve, String disk) {
    return Path.of(varve.ok("disk", "path", disk).out().stripTrailing());
  }

  private static Path state(Cli varve, String snapshot) {
    return Path.of(varve.ok("snapshot", "show", snapshot, "--json").json().get("file").asString());
  }

  private void checkEachLayer() throws IOException {
    try (Stream<Path> layers = Files.list(folder.resolve("main/layers"))) {
      for (Path layer : layers.toList()) {
        // QEMU was killed while it wrote.
        QemuTools.require().check(layer).assertLeaksAtMost();
      }
    }
  }
}
