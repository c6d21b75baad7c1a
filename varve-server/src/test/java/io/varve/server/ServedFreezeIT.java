// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.Await;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.QemuGuest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/// One guest with an agent writes to file systems on two served disks, before and after each test.
@Tag("interop")
@Tag("guest")
class ServedFreezeIT {
  private static final VmSnapshotSpec QUIET = new VmSnapshotSpec(true, false);
  private static final int KILLED = 137;

  /// The superblock of ext4 has a bit here while the file system is mounted and not frozen.
  private static final int EXT4_FEATURES = 1024 + 0x60;

  private static final int NEEDS_RECOVERY = 4;

  @TempDir static Path folder;
  private static ServerBed bed;
  private static ServerProcess server;
  private static QemuGuest guest;

  @BeforeAll
  static void boot() throws IOException {
    bed = new ServerBed(folder).withDisk("a", 64 << 20).withDisk("b", 64 << 20);
    bed.end();
    server = new ServerProcess(bed.home, bed.sockets);
    guest = QemuGuest.boot(ServedGuestIT.setup(bed.server.socket(), "a", "b").withAgent());
    bed.verbs.vms().add("vm", "hooked:qmp:" + guest.monitor(0));
    guest.awaitProgress();
  }

  @AfterAll
  static void end() throws IOException {
    try (ServerBed _ = bed;
        ServerProcess _ = server) {
      if (guest != null) {
        guest.close();
      }
    }
  }

  @AfterEach
  void theGuestGoesOn() {
    guest.awaitProgress();
  }

  private static long numbers(String snapshot) throws IOException {
    Path a = bed.verbs.snapshots().show(at("a@" + snapshot)).file();
    Path b = bed.verbs.snapshots().show(at("b@" + snapshot)).file();
    return GuestNumbers.requireWhole(folder, a, b);
  }

  private static boolean isClean(String source) {
    return (bed.read(source, EXT4_FEATURES) & NEEDS_RECOVERY) == 0;
  }

  private static void requireQuiet(String name) throws IOException {
    long before = guest.wrote();
    VmSnapshotOutcome taken = bed.verbs.vms().snapshot("vm", name, QUIET);
    assertThat(taken.troubles()).isEmpty();
    assertThat(taken.reached()).isEqualTo(Consistency.QUIESCED);
    assertThat(List.of("a@" + name, "b@" + name)).allMatch(ServedFreezeIT::isClean);
    assertThat(numbers(name)).isGreaterThanOrEqualTo(before);
  }

  @Test
  void disksOfOneVmAreSnapshottedAtOneInstant() throws IOException {
    for (int i = 1; i <= 5; i++) {
      guest.awaitProgress();
      bed.verbs.vms().snapshot("vm", "s" + i, VmSnapshotSpec.PLAIN);
      assertThat(numbers("s" + i)).isPositive();
      assertThat(isClean("a@s" + i)).isFalse();
    }
  }

  @Test
  void fileSystemsAreCleanInAQuiescedSnapshot() throws IOException {
    requireQuiet("quiet");
  }

  /// A command that is killed while the guest is frozen.
  static final class Killed {
    private Killed() {}

    public static void main(String[] arguments) {
      Path home = Path.of(arguments[0]);
      HookedLink.whenFrozen(() -> Runtime.getRuntime().halt(KILLED));
      try (Varve varve =
          Varve.open(EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db"))))) {
        varve.vms().snapshot("vm", "killed", QUIET);
      }
    }
  }

  @Test
  void theServerThawsTheGuestOfAKilledCommand() throws Exception {
    assertThat(ServerProcess.java(Killed.class, bed.home.toString()).waitFor()).isEqualTo(KILLED);
    awaitThaw();
    requireQuiet("killed");
  }

  /// The guest's progress alone proves no thaw: its console may have a line from before the freeze.
  private static void awaitThaw() {
    Await.until(
        "the server's thaw of the guest",
        () -> {
          try (Stream<Path> files = Files.list(bed.sockets)) {
            return files
                .filter(file -> file.toString().endsWith(".frozen"))
                .allMatch(marker -> marker.toFile().length() == 0);
          }
        });
    guest.awaitProgress();
  }

  /// The next server starts while the command still has the locks of the disks.
  private static void killServer(Consumer<Executable> when, String name) throws Exception {
    FutureTask<ServerProcess> next =
        new FutureTask<>(() -> new ServerProcess(bed.home, bed.sockets));
    when.accept(() -> {
      server.kill();
      Thread.ofPlatform().start(next);
    });
    assertThatThrownBy(() -> bed.verbs.vms().snapshot("vm", name, QUIET))
        .isInstanceOf(VarveException.class);
    server = next.get(2, TimeUnit.MINUTES);
    assertThat(server.said).noneMatch(line -> line.contains("cannot"));
    awaitThaw();
    requireQuiet("after-" + name);
  }

  @Test
  void aFrozenGuestGoesOnAfterAKillOfTheServer() throws Exception {
    killServer(HookedLink::whenFrozen, "frozen");
  }

  @Test
  void aGuestThatFreezesOnlyWithTheNextServerIsThawed() throws Exception {
    killServer(HookedLink::beforeFreezing, "freezing");
  }

  @Test
  void aSwitchAfterTheThawIsNotCalledQuiesced() {
    HookedLink.whenFrozen(() -> server.hang(true));
    HookedLink.afterThawing(() -> server.hang(false));
    VmSnapshotOutcome taken = bed.verbs.vms().snapshot("vm", "late", QUIET);
    assertThat(taken.reached()).isEqualTo(Consistency.CRASH);
    assertThat(taken.troubles()).anyMatch(line -> line.contains("thawed before"));
  }
}
