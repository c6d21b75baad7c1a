// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.cli.Main;
import io.varve.cli.Terminal;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmStatus;
import io.varve.engine.view.Internals;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.GuestSetup;
import io.varve.testkit.QemuGuest;
import io.varve.testkit.Seed;
import io.varve.testkit.SeededTest;
import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;

/// A guest writes to two disks of the server, which go back to a snapshot beneath it.
@Tag("interop")
@Tag("guest")
class ServedRevertIT {
  /// Milliseconds.
  private static final int LONGEST_REVERT = 300;

  @TempDir Path folder;
  private Path home;
  private Path sockets;
  private Varve varve;
  private Process server;

  @BeforeEach
  void serve() throws Exception {
    home = Files.createDirectories(folder.resolve("home"));
    // The name of a unix socket is short.
    sockets = Files.createTempDirectory("serve");
    Terminal terminal =
        new Terminal(
            InputStream.nullInputStream(),
            new ByteArrayOutputStream(),
            new ByteArrayOutputStream(),
            Terminal.Tty.NONE,
            Map.of());
    varve = EngineStart.open(home, terminal, ProgressListener.NONE);
    varve.pools().create(PoolSpec.virtual("p", folder.resolve("pool")));
    varve.disks().create("p", "a", DiskSpec.of(64 << 20));
    varve.disks().create("p", "b", DiskSpec.of(64 << 20));
    startServer();
  }

  private void startServer() throws IOException, InterruptedException {
    Path disks = sockets.resolve("nbd.sock");
    Files.deleteIfExists(disks);
    server =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "--enable-native-access=ALL-UNNAMED",
                "-cp",
                classPath(),
                Main.class.getName(),
                "--home",
                home.toString(),
                "serve",
                "p",
                "--listen",
                sockets.toString())
            .redirectError(Redirect.INHERIT)
            .redirectOutput(Redirect.INHERIT)
            .start();
    while (!Files.exists(disks)) {
      assertThat(server.isAlive()).isTrue();
      Thread.sleep(20);
    }
  }

  /// With the modules, where the tests have them as such.
  private static String classPath() {
    return String.join(
        File.pathSeparator,
        System.getProperty("java.class.path"),
        System.getProperty("jdk.module.path", ""),
        "target/classes");
  }

  private Path api() {
    return sockets.resolve("varve-api.sock");
  }

  @AfterEach
  void end() throws Exception {
    server.destroy();
    assertThat(server.waitFor(60, TimeUnit.SECONDS)).isTrue();
    varve.close();
    try (var files = Files.walk(sockets)) {
      for (Path file : files.toList().reversed()) {
        Files.delete(file);
      }
    }
  }

  private QemuGuest boot() throws IOException {
    GuestSetup setup = GuestSetup.on().withWords("disks=2", "lazy=1", "ring=1024");
    for (String disk : List.of("a", "b")) {
      setup =
          setup.withArguments(
              "-blockdev",
              ("driver=nbd,node-name=%s,server.type=unix,server.path=%s,export=p/%s"
                      + ",reconnect-delay=3600")
                  .formatted(disk, sockets.resolve("nbd.sock"), disk),
              "-device",
              "virtio-blk-pci,drive=" + disk);
    }
    return QemuGuest.boot(setup);
  }

  /// The guest is about to stand, or stands.
  private boolean isGuestTaken() {
    return Internals.of(varve).diskHost().attachments().list(DiskAddress.parse("p/a")).stream()
        .anyMatch(row -> row.reset() != null);
  }

  private long numbers(String snapshot) throws IOException {
    List<Path> files = new ArrayList<>();
    for (String disk : List.of("a", "b")) {
      files.add(varve.snapshots().show(DiskAddress.parse("p/" + disk + "@" + snapshot)).file());
    }
    return GuestNumbers.requireWhole(folder, files.toArray(Path[]::new));
  }

  /// Once in peace, and once with a server that is killed meanwhile.
  @SeededTest
  void aGuestBeginsAnewAndNeverWritesOverAnotherContent(Seed seed) throws Exception {
    try (QemuGuest guest = boot()) {
      varve.vms().add("web", "serve:" + api() + "#p/a,p/b");
      guest.awaitProgress();
      varve.vms().snapshot("web", "s", VmSnapshotSpec.PLAIN);
      long then = numbers("s");
      guest.awaitProgress();
      long last = guest.wrote();
      assertThatThrownBy(() -> varve.snapshots().revertAndDiscard(DiskAddress.parse("p/a@s")))
          .isInstanceOfSatisfying(
              VarveException.class,
              e -> assertThat(e.cure()).contains("varve vm revert web@s --restart"));

      guest.forgetLines();
      VmStatus now = varve.vms().revert("web", "s", new VmRevertSpec("broken", true)).status();
      assertThat(now).isEqualTo(VmStatus.RUNNING);
      assertThat(Long.parseLong(guest.awaitLine("writing after "))).isBetween(then - 1, then);
      guest.awaitProgress();
      assertThat(numbers("broken")).isGreaterThanOrEqualTo(last);

      Thread revert = Thread.ofPlatform().start(this::revertToTheEndOfTheServer);
      while (revert.isAlive() && !isGuestTaken()) {
        Thread.onSpinWait();
      }
      Thread.sleep(seed.random().nextInt(LONGEST_REVERT));
      server.destroyForcibly().waitFor();
      revert.join();
      startServer();
      guest.awaitProgress();
      varve.vms().snapshot("web", "after", VmSnapshotSpec.PLAIN);
      assertThat(numbers("after")).isPositive();
    }
  }

  private void revertToTheEndOfTheServer() {
    try {
      varve.vms().revert("web", "s", new VmRevertSpec(null, true, true));
    } catch (VarveException _) {
      // It was killed.
    }
  }
}
