// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.EngineConfig;
import io.varve.engine.ProblemCode;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.model.DoctorReport.Ailment;
import io.varve.engine.model.DoctorReport.Kind;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermission;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;

/// What users, backups and other programs do to a pool while its programs rest.
final class SharedTroubles {
  /// Puts right what was done, as a user would.
  interface Cure {
    Cure NONE = () -> {};

    void run() throws IOException;
  }

  private final SharedPool pool;
  private final RandomGenerator random;
  private final Path beside;
  private final List<String> log = new ArrayList<>();

  /// Images that others have laid on layers, with what they read.
  private final Map<Path, List<Integer>> overlays = new HashMap<>();

  /// @param beside a folder for copies
  SharedTroubles(SharedPool pool, RandomGenerator random, Path beside) throws IOException {
    this.pool = pool;
    this.random = random;
    this.beside = Files.createDirectories(beside);
  }

  List<String> log() {
    return log;
  }

  /// Does something to the pool, or to the home of a program.
  ///
  /// @return what cures it; until then verbs may be refused. NONE if none may
  Cure next(SharedWorker worker) throws IOException {
    return switch (random.nextInt(9)) {
      case 0 -> oldHome(worker);
      case 1 -> oldBooks();
      case 2 -> missingLayer(beside);
      case 3 -> missingLayer(layers());
      case 4 -> writtenLayer();
      case 5 -> overlay();
      case 6 -> lostSideFiles();
      case 7 -> copiedPool();
      default -> oldPool();
    };
  }

  /// What others have laid on layers reads as it did.
  void requireOverlays() throws IOException {
    for (Map.Entry<Path, List<Integer>> each : overlays.entrySet()) {
      assertThat(qemuReads(each.getKey())).as("%s", each.getKey()).isEqualTo(each.getValue());
    }
  }

  private Path layers() {
    return pool.place().resolve("layers");
  }

  private Path anyLayer(boolean frozen) throws IOException {
    try (Stream<Path> files = Files.list(layers())) {
      List<Path> all =
          files
              .filter(file -> !overlays.containsKey(file))
              .filter(file -> !frozen || !isWritable(file))
              .sorted()
              .toList();
      return all.get(random.nextInt(all.size()));
    }
  }

  private static boolean isWritable(Path file) {
    try {
      return Files.getPosixFilePermissions(file).contains(PosixFilePermission.OWNER_WRITE);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /// The home comes back from a copy that was made some time ago.
  private Cure oldHome(SharedWorker worker) throws IOException {
    Path copy = beside.resolve(worker.home().getFileName());
    log.add("old home " + worker.home().getFileName());
    worker.close();
    if (Files.exists(copy)) {
      delete(worker.home());
      copy(copy, worker.home());
    } else if (Files.exists(worker.home())) {
      copy(worker.home(), copy);
    }
    return Cure.NONE;
  }

  private Cure oldBooks() throws IOException {
    Path copy = beside.resolve("books");
    Path books = pool.place().resolve("varve-books");
    log.add("old books");
    if (!Files.exists(copy)) {
      Files.copy(books, copy);
      return Cure.NONE;
    }
    Files.write(books, Files.readAllBytes(copy));
    return this::rescanWithNewestLayers;
  }

  /// A disk gets a second active layer if it is reverted with outdated metadata, or while its
  /// active layer is missing.
  private void rescanWithNewestLayers() {
    try {
      rescan();
    } catch (DamagedException e) {
      assertThat(e.cure()).as(e.getMessage()).contains("continue on the newest layer");
      String command = e.cure().lines().toList().getLast().strip();
      log.add(command);
      List<UUID> newest =
          Stream.of(command.split(" --active ")).skip(1).map(UUID::fromString).toList();
      pool.varve()
          .pools()
          .rescan(PoolProgram.POOL, new RescanSpec(false, Set.of(), Set.copyOf(newest)));
    }
  }

  private void rescan() {
    log.add("rescan: " + pool.varve().pools().rescan(pool.place()).findings());
  }

  /// A file is somewhere else for a time.
  private Cure missingLayer(Path folder) throws IOException {
    Path file = anyLayer(false);
    boolean needed = isBackingFile(file);
    if (!needed && log.isEmpty()) {
      // The homes are still new, and their first rescan would drop the file.
      return Cure.NONE;
    }
    Path away = folder.resolve("away.qcow2");
    log.add("moved " + file.getFileName() + " to " + away);
    Files.move(file, away);
    if (needed) {
      rescan();
    }
    return () -> {
      // The doctor knows a layer by its header, and may have given its name back.
      if (Files.exists(away)) {
        Files.move(away, file);
      }
      log.add("moved back");
      rescanWithNewestLayers();
    };
  }

  private boolean isBackingFile(Path layer) throws IOException {
    try (Stream<Path> files = Files.list(layers())) {
      for (Path file : files.filter(each -> !overlays.containsKey(each)).toList()) {
        UUID parent = LayerFiles.identity(file).orElseThrow().parentId();
        if (layer.endsWith(parent + ".qcow2")) {
          return true;
        }
      }
    }
    return false;
  }

  /// Root starts a VM with an old path. What reads differently then, the doctor must tell.
  private Cure writtenLayer() throws IOException {
    Path file = anyLayer(true);
    byte[] before = Files.readAllBytes(file);
    log.add("wrote to " + file.getFileName());
    QemuTools.require().io(file, List.of("write -P 238 0 4k"));
    List<Ailment> found =
        pool.varve().upkeep().doctor(PoolProgram.POOL, DoctorSpec.LOOK).ailments();
    Map<String, String> wrong = pool.differences();
    assertThat(found)
        .as("ailments where %s", wrong)
        .anyMatch(each -> each.kind() == Kind.FROZEN_WRITTEN && file.equals(each.file()));
    Files.write(file, before);
    return Cure.NONE;
  }

  private Cure overlay() throws IOException {
    Path base = anyLayer(true);
    Path file = layers().resolve("theirs" + pool.next() + ".qcow2");
    log.add("laid " + file.getFileName() + " on " + base.getFileName());
    QemuTools.require()
        .img("create", "-q", "-f", "qcow2", "-F", "qcow2", "-b", base.toString(), file.toString())
        .ok();
    overlays.put(file, qemuReads(file));
    return Cure.NONE;
  }

  private List<Integer> qemuReads(Path image) throws IOException {
    Path raw = beside.resolve("read.raw");
    QemuTools.require()
        .img("convert", "-q", "-f", "qcow2", "-O", "raw", image.toString(), raw.toString())
        .ok();
    return PoolStates.numbers(ByteBuffer.wrap(Files.readAllBytes(raw)));
  }

  private Cure lostSideFiles() throws IOException {
    log.add("side files lost");
    Path index = pool.place().resolve("index");
    if (Files.exists(index)) {
      delete(index);
    }
    return Cure.NONE;
  }

  /// A copy of the pool is whole, and what is deleted in it is not deleted in the pool.
  private Cure copiedPool() throws IOException {
    Path copy = beside.resolve("copy");
    Path home = Files.createDirectories(beside.resolve("home-of-copy"));
    log.add("copied the pool");
    copy(pool.place(), copy);
    try (Varve varve = PoolProgram.open(home, copy, StepHook.NONE)) {
      assertThat(pool.differences(varve)).as("differences in a copy of the pool").isEmpty();
      for (String disk : pool.disks().keySet()) {
        try {
          varve.disks().delete(SharedPool.at(disk), true, Duration.ZERO);
        } catch (BusyException e) {
          assertThat(overlays).as(e.getMessage()).isNotEmpty();
        }
      }
      varve.jobs().runAll(PoolProgram.POOL);
    }
    delete(copy);
    delete(home);
    return Cure.NONE;
  }

  /// Copies the pool while its programs work. The copy shows snapshots as they are, or refuses
  /// them.
  void requireCopyAtWork(Map<String, PoolStates> disks) throws IOException {
    Path copy = beside.resolve("at-work");
    Path home = Files.createDirectories(beside.resolve("home-at-work"));
    // Files that go meanwhile are missing, which is no failure here.
    run(
        "sh",
        "-c",
        "cp -a \"$0\" \"$1\" 2>/dev/null; true",
        pool.place().toString(),
        copy.toString());
    try (Varve varve = Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)))) {
      try {
        varve.pools().rescan(copy);
      } catch (DamagedException e) {
        // Some disks have changed during the copy. The others were rescanned.
        assertThat(e.code()).as(e.getMessage()).isEqualTo(ProblemCode.MIXED_FILES);
      }
      assertThat(varve.pools().list()).hasSize(1);
      disks.forEach((disk, states) ->
          states
              .snapshots()
              .forEach((name, blocks) -> {
                try {
                  assertThat(PoolStates.read(varve, SharedPool.at(disk).at(name)))
                      .as("%s@%s in a copy that was made at work", disk, name)
                      .isEqualTo(blocks);
                } catch (VarveException _) {
                  // It was deleted or renamed, or a file that it needs came too late.
                }
              }));
    }
    delete(copy);
    delete(home);
  }

  /// The whole pool comes back from a copy that was made some time ago.
  private Cure oldPool() throws IOException {
    Path copy = beside.resolve("pool");
    if (!Files.exists(copy)) {
      log.add("kept a copy of the pool");
      copy(pool.place(), copy);
      pool.keep();
      return Cure.NONE;
    }
    log.add("the pool comes back from its copy");
    delete(pool.place());
    copy(copy, pool.place());
    pool.goBack();
    // This copy may record deletes that the restored pool never had.
    Files.deleteIfExists(beside.resolve("books"));
    overlays.keySet().removeIf(file -> !Files.exists(file));
    return this::rescan;
  }

  static void copy(Path from, Path to) throws IOException {
    run("cp", "-a", from.toString(), to.toString());
  }

  static void delete(Path folder) throws IOException {
    run("rm", "-r", folder.toString());
  }

  private static void run(String... command) throws IOException {
    Process process = new ProcessBuilder(command).inheritIO().start();
    try {
      assertThat(process.waitFor()).as("%s", List.of(command)).isZero();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted", e);
    }
  }
}
