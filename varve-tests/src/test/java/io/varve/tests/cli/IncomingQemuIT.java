// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A plain QEMU VM in a pool that two hosts use without a cluster.
@Tag("interop")
@Tag("slow")
class IncomingQemuIT {
  private static final String WARNING = "-incoming";

  @TempDir Path folder;

  private ToolRun varve(String host, String arguments) throws IOException {
    Path home = Files.createDirectories(folder.resolve(host));
    Files.writeString(home.resolve("host-name"), host);
    List<String> command =
        new ArrayList<>(
            List.of(System.getProperty("varve.home") + "/bin/varve", "--home", home.toString()));
    command.addAll(List.of(arguments.split(" ", -1)));
    return ToolRun.of(command, folder, "").ok();
  }

  @Test
  void aWaitingQemuTakesNoLockSoAddingAndSchedulingWarn() throws IOException {
    varve("h1", "pool create main " + folder.resolve("pool"));
    varve("h1", "disk create main/a 1M");
    Path file = Path.of(varve("h1", "disk path a").out().strip());
    String drive = "-drive if=virtio,format=qcow2,file=" + file;
    String lock = ":" + Files.getAttribute(file, "unix:ino") + " ";
    Path monitor = folder.resolve("qmp");
    try (BareQemu _ =
        new BareQemu(Files.createDirectory(folder.resolve("target")), drive + " -incoming defer")) {
      assertThat(Files.readString(Path.of("/proc/locks"))).doesNotContain(lock);
    }

    try (BareQemu _ =
        new BareQemu(folder, drive + " -qmp unix:" + monitor + ",server=on,wait=off")) {
      assertThat(varve("h1", "vm add lab --qmp " + monitor).err()).doesNotContain(WARNING);
      varve("h1", "vm remove lab");
      varve("h2", "pool rescan " + folder.resolve("pool"));
      varve("h2", "disk create main/b 1M");

      assertThat(varve("h1", "vm add lab --qmp " + monitor).err()).contains(WARNING);
      assertThat(varve("h1", "schedule set main --keep 3d").err()).contains(WARNING);
      assertThat(varve("h1", "schedule set main/b --keep 3d").err()).doesNotContain(WARNING);
    }
  }
}
