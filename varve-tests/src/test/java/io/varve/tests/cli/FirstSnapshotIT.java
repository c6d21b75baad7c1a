// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.cli.Terminal;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// From a libvirt with domains, and nothing else, to snapshots and clones.
@Tag("interop")
@Tag("libvirt")
class FirstSnapshotIT {
  private static final Terminal.Tty TERMINAL = new Terminal.Tty(true, true, true);

  @TempDir Path home;

  private LibvirtDaemon libvirt;
  private Cli cli;

  @BeforeEach
  void start() throws IOException {
    libvirt = LibvirtDaemon.start();
    cli =
        new Cli(home, Map.of("VARVE_HOME", home.toString(), "LIBVIRT_DEFAULT_URI", libvirt.uri()));
  }

  @AfterEach
  void stop() throws IOException {
    if (libvirt != null) {
      libvirt.close();
    }
  }

  /// The names must not be those of the system's libvirt, which would come first.
  private Path define(String name) throws IOException {
    Path image = libvirt.images().resolve(name + ".qcow2");
    QemuTools.require().img("create", "-f", "qcow2", image.toString(), "8M").ok();
    Files.setOwner(image, Files.getOwner(libvirt.images()));
    libvirt.define(name, image);
    return image;
  }

  private Cli.Result answering(String answer, String... arguments) {
    return cli.run((answer + "\n").getBytes(UTF_8), TERMINAL, arguments);
  }

  /// Runs the command that ends a text.
  private Cli.Result runLastCommand(String text) {
    return cli.ok(
        text.substring(text.lastIndexOf(": varve ") + 8)
            .lines()
            .findFirst()
            .orElseThrow()
            .split(" "));
  }

  @Test
  void aTerminalGetsAnOfferAndAScriptTheCommand() throws IOException {
    Path image = define("first-use-web");
    libvirt.virsh("start", "first-use-web").ok();
    define("first-use-db");
    Path pool = libvirt.images().resolve("varve");

    assertThat(cli.ok("vm", "list").out()).contains("first-use-web", "first-use-db");
    assertThat(cli.ok("vm", "list", "*-db").out()).contains("first-use-db").doesNotContain("-web");
    assertThat(cli.ok("vm", "list", "-H").out()).isEmpty();
    assertThat(cli.ok("vm", "list", "--json").out()).doesNotContain("first-use");

    assertThat(answering("n", "vm", "snapshot", "first-use-web@one").code()).isEqualTo(1);
    assertThat(answering("y", "vm", "snapshot", "first-use-web@one", "--yes").code()).isEqualTo(1);
    assertThat(pool).doesNotExist();
    // As the list prints it.
    assertThat(cli.refused(1, "vm", "snapshot", libvirt.uri() + "#first-use-web@one").err())
        .contains("@one' --adopt");
    assertThat(new Cli(home).run("vm", "snapshot", "first-use-none@one", "--json").err())
        .contains("vm-not-found");

    Cli.Result offered = answering("y", "vm", "snapshot", "first-use-web@one");
    assertThat(offered.code()).as(offered.err()).isZero();
    assertThat(offered.err()).contains(image.toString(), pool.toString());
    assertThat(libvirt.virsh("domblklist", "first-use-web").ok().out()).contains(pool.toString());
    // The connection is stored.
    new Cli(home).ok("vm", "snapshot", "first-use-web@two");
    cli.ok("vm", "snapshot", libvirt.uri() + "#first-use-web@three");

    Cli.Result refused = cli.refused(1, "vm", "clone", "first-use-db", "first-use-copy", "--full");
    assertThat(runLastCommand(refused.err()).out()).contains("full clone of first-use-db");
    libvirt.virsh("start", "first-use-copy").ok();

    runLastCommand(offered.err());
    assertThat(libvirt.virsh("domblklist", "first-use-web").ok().out()).contains(image.toString());
  }
}
