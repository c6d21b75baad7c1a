// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.cli.Main;
import io.varve.cli.Terminal;
import io.varve.ops.io.Tool;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Uses a script in place of virsh, which lists the file `domains` and removes nothing.
class WorkspaceTest {
  private static final String URI = "qemu:///session";

  @TempDir Path folder;

  private Path images;
  private Virsh virsh;
  private Map<String, String> environment;

  @BeforeEach
  void prepare() throws IOException {
    images = Files.createDirectory(folder.resolve("images"));
    Files.writeString(folder.resolve("domains"), "shop\n");
    Path script = folder.resolve("virsh");
    Files.writeString(
        script,
        """
        #!/bin/sh
        echo "$@" >>"${0%/*}/calls"
        [ "$4" != list ] || cat "${0%/*}/domains"
        """);
    Files.setPosixFilePermissions(script, PosixFilePermissions.fromString("rwx------"));
    virsh = new Virsh(Tool.at(script), URI, Duration.ofSeconds(60));
    environment = Map.of("HOME", folder.toString(), "PATH", folder.toString());
  }

  private Workspace interrupted() throws IOException {
    try (Workspace workspace = Workspace.create(images, virsh, environment)) {
      Files.createFile(workspace.resolve("guest.qcow2"));
      return workspace;
    }
  }

  private int cleanUp() throws IOException {
    return Workspace.removeInterrupted(images, virsh.withUri("qemu:///other"), environment);
  }

  @Test
  void onlyInterruptedRunsAreRemoved() throws IOException {
    Workspace run = interrupted();
    Path other = Files.createDirectory(images.resolve("varve-self-test-notes"));
    Files.createFile(other.resolve("run"));
    Path link = Files.createSymbolicLink(images.resolve("varve-self-test-00000000"), other);
    Path unmarked = Files.createDirectories(images.resolve("varve-self-test-11111111/data"));

    assertThat(cleanUp()).isOne();

    assertThat(run.resolve("")).doesNotExist();
    assertThat(link.resolve("run")).exists();
    assertThat(unmarked).exists();
    assertThat(folder.resolve("calls")).content().contains(URI).doesNotContain("shop", "other");
  }

  @Test
  void aRunInProgressStays() throws IOException {
    try (Workspace run = Workspace.create(images, virsh, environment)) {
      assertThat(run.resolve("run")).hasContent(URI);

      assertThat(cleanUp()).isZero();
      assertThat(run.resolve("run")).exists();
    }
  }

  @Test
  void aDomainThatStaysFailsTheCleanUpAndKeepsItsFiles() throws IOException {
    Workspace run = interrupted();
    Files.writeString(folder.resolve("domains"), run.name() + "-clone\n");

    assertThatThrownBy(this::cleanUp).isInstanceOf(CheckFailure.class);
    assertThat(run.resolve("guest.qcow2")).exists();

    Files.writeString(folder.resolve("domains"), "");
    assertThat(cleanUp()).isOne();
    assertThat(images).isEmptyDirectory();
  }

  @Test
  void badArgumentsAreRefusedBeforeLibvirtIsAsked() throws IOException {
    Path layers = Files.createDirectories(folder.resolve("pool/layers"));
    Files.createFile(layers.resolveSibling("varve-pool.json"));
    OutputStream none = OutputStream.nullOutputStream();
    Terminal terminal =
        new Terminal(InputStream.nullInputStream(), none, none, Terminal.Tty.NONE, environment);

    for (String arguments :
        new String[] {
          "--dir " + layers,
          "--dir " + folder.resolve("missing"),
          "--dir " + images + " --timeout none",
          "--dir " + images + " --libvirt test:///default"
        }) {
      assertThat(Main.run(terminal, ("self-test " + arguments).split(" ")))
          .as(arguments)
          .isEqualTo(2);
    }
    assertThat(folder.resolve("calls")).doesNotExist();
  }
}
