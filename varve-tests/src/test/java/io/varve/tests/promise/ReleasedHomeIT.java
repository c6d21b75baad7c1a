// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskSession;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.HoldView;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/// The pools and images of every release open, and each state in them reads as the program of that
/// release read it.
@Tag("essential")
class ReleasedHomeIT {
  @TempDir(factory = MemoryFolder.class)
  Path folder;

  static List<Path> homes() throws IOException {
    return Released.files("home-*.tar.gz");
  }

  @ParameterizedTest
  @MethodSource("homes")
  void goesOnWhereTheReleaseStopped(Path archive) throws IOException {
    ReleasedHome home = ReleasedHome.unpack(archive, folder);
    try (Varve varve = open(home)) {
      assertThat(varve.jobs().list(null, false)).as("jobs that wait").isNotEmpty();
      live(home, varve, false);
    }
  }

  @ParameterizedTest
  @MethodSource("homes")
  @Tag("slow")
  void comesBackWithoutItsCatalog(Path archive) throws IOException {
    ReleasedHome home = ReleasedHome.unpack(archive, folder);
    try (Stream<Path> files = Files.list(home.catalog().getParent())) {
      for (Path file : files.filter(Files::isRegularFile).toList()) {
        Files.delete(file);
      }
    }
    try (Varve varve = open(home)) {
      varve.pools().rescan(folder.resolve("main"));
      varve.pools().create(PoolSpec.external("san", folder.resolve("san")));
      varve.pools().rescan("san", RescanSpec.REFUSE);
      // The snapshot that was cut short: files alone do not tell that it was still to be protected.
      live(home, varve, true);
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"home-37120cb.tar.gz", "home-32cd6657.tar.gz"})
  @Tag("slow")
  void migratesAlthoughKilledAtEachStep(String archive) throws IOException {
    ReleasedHome home = ReleasedHome.unpack(Released.file(archive), folder);
    KilledMigration.run(home.catalog().getParent(), home.clock());
    assertThat(folder.resolve("main/varve-pool.json")).content().contains("\"varve-pool\": 3");
    try (Varve varve = open(home)) {
      live(home, varve, false);
    }
  }

  private static Varve open(ReleasedHome home) {
    return Varve.open(
        EngineConfig.of(home.catalog().getParent(), SqliteCatalog.open(home.catalog()))
            .withClock(home.clock()));
  }

  /// @param mend the doctor may find something, and mends it
  private void live(ReleasedHome home, Varve varve, boolean mend) throws IOException {
    home.story().forEach(line -> follow(varve, line.split(" ")));
    // What the jobs have merged reads as before.
    home.story().stream()
        .filter(line -> line.startsWith("reads "))
        .forEach(line -> follow(varve, line.split(" ")));
    for (String pool : List.of("main", "san")) {
      assertThat(varve.upkeep().doctor(pool, new DoctorSpec(mend, true)).ailments())
          .allMatch(DoctorReport.Ailment::mended);
    }
    askQemu();
  }

  private static void follow(Varve varve, String[] line) {
    switch (line[0]) {
      case "reads" -> assertThat(digest(varve, line[1])).as(line[1]).isEqualTo(line[2]);
      case "holds" ->
          assertThat(varve.snapshots().holds(DiskAddress.parse(line[1]).diskOnly()))
              .extracting(HoldView::snapshot)
              .containsExactly(line[1]);
      case "undelete" -> {
        DiskAddress address = DiskAddress.parse(line[1]);
        if (address.snapshot() == null) {
          varve.disks().undelete(address, null);
        } else {
          varve.snapshots().undelete(address, null);
        }
      }
      case "jobs" ->
          assertThat(varve.jobs().runAll(null))
              .extracting(JobView::state)
              .allMatch(JobState.DONE::equals);
      default -> throw new IllegalArgumentException(line[0]);
    }
  }

  private static String digest(Varve varve, String state) {
    try (DiskSession session = varve.data().open(DiskAddress.parse(state), false)) {
      ByteBuffer all = ByteBuffer.allocate(Math.toIntExact(session.size()));
      session.read(0, all);
      byte[] sum = MessageDigest.getInstance("SHA-256").digest(all.array());
      return HexFormat.of().formatHex(sum);
    } catch (NoSuchAlgorithmException e) {
      throw new AssertionError(e);
    }
  }

  private void askQemu() throws IOException {
    QemuTools qemu = QemuTools.require();
    try (Stream<Path> files = Files.walk(folder)) {
      for (Path image : files.filter(file -> file.toString().endsWith(".qcow2")).toList()) {
        qemu.check(image).assertClean();
      }
    }
  }
}
