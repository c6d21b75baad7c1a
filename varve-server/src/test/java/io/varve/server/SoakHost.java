// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.testkit.OpenFiles;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.ToolRun;
import java.io.Closeable;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.UUID;
import org.opentest4j.TestAbortedException;

/// A host for [ServedSoakIT]: a pool `p`, two homes, and a server process in the first. The pool is
/// on an XFS of its own where the test may mount one; without it, the host can only kill.
final class SoakHost implements Closeable {
  private static final Path LOGS = Path.of("/dev/shm");

  private final Path folder;
  private final Path sockets = Files.createTempDirectory("serve");
  private final ScratchFileSystem xfs;
  private final Path pool;
  private final List<String> logNames = new ArrayList<>();
  private List<Varve> homes;
  private ServerProcess server;
  private int replays;

  SoakHost(Path folder, List<String> disks, long size) throws IOException {
    this.folder = folder;
    this.xfs = mountIfAllowed(folder);
    this.pool = (xfs == null ? folder : xfs.root()).resolve("pool");
    openHomes();
    home(0).pools().create(PoolSpec.virtual("p", pool));
    for (String disk : disks) {
      UUID id = home(0).disks().create("p", disk, DiskSpec.of(size)).id();
      long prefix = id.getMostSignificantBits() ^ id.getLeastSignificantBits();
      logNames.add("varve-redo-" + HexFormat.of().toHexDigits(prefix) + "*");
    }
    home(1).pools().rescan(pool);
    startServer();
  }

  private static ScratchFileSystem mountIfAllowed(Path folder) throws IOException {
    try {
      return ScratchFileSystem.xfs(folder);
    } catch (TestAbortedException e) {
      System.out.println("no stalls, power failures or full file systems: " + e.getMessage());
      return null;
    }
  }

  private void openHomes() throws IOException {
    homes = new ArrayList<>();
    for (int i = 0; i < 2; i++) {
      Path home = Files.createDirectories(folder.resolve("home" + i));
      homes.add(Varve.open(EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db")))));
    }
  }

  boolean hasOwnFileSystem() {
    return xfs != null;
  }

  Varve home(int which) {
    return homes.get(which);
  }

  ServerProcess server() {
    return server;
  }

  String uri(String disk) {
    return "nbd+unix:///p/%s?socket=%s".formatted(disk, sockets.resolve("nbd.sock"));
  }

  void startServer() throws IOException {
    server = new ServerProcess(folder.resolve("home0"), sockets, "p");
  }

  void killServer() throws IOException {
    server.kill();
    readLog();
  }

  void stopServer() throws IOException {
    server.close();
    readLog();
  }

  private void readLog() {
    assertThat(server.said).noneMatch(line -> line.contains("discarded"));
    replays += (int) server.said.stream().filter(line -> line.contains("replayed")).count();
  }

  /// How often a server has replayed a log.
  int replays() {
    return replays;
  }

  /// Blocks every write to the pool until the result is closed.
  Closeable stall() throws IOException {
    run("xfs_freeze", "-f", xfs.root().toString());
    return () -> run("xfs_freeze", "-u", xfs.root().toString());
  }

  /// Takes all free space until the result is closed.
  Closeable fill() throws IOException {
    Path filler = xfs.root().resolve("filler");
    long at = 0;
    for (long step = 128 << 20; step >= 4096; ) {
      List<String> command = List.of("fallocate", "-o", "" + at, "-l", "" + step, "" + filler);
      if (ToolRun.of(command).exit() == 0) {
        at += step;
      } else {
        step /= 4;
      }
    }
    return () -> {
      // XFS frees the blocks of a deleted file in the background.
      Files.write(filler, new byte[0]);
      Files.delete(filler);
    };
  }

  /// Loses what the page cache holds, and the redo logs. The server must have been killed.
  void cutPower() throws IOException {
    run("xfs_io", "-x", "-c", "shutdown", xfs.root().toString());
    closeHomes();
    xfs.close();
    remount();
    deleteLogs();
    try (var layers = Files.newDirectoryStream(pool.resolve("layers"), "*.qcow2")) {
      for (Path layer : layers) {
        changeBootId(layer);
      }
    }
    openHomes();
  }

  /// Uses a new loop device. A mount namespace that another test has created in the meantime keeps
  /// the failed file system on the old one alive.
  private void remount() throws IOException {
    String script =
        "d=$(losetup -f --show \"$0\") && trap 'losetup -d $d' EXIT && mount -o nouuid $d \"$1\"";
    run("sh", "-c", script, folder.resolve("xfs.img").toString(), xfs.root().toString());
  }

  private void closeHomes() throws IOException {
    homes.forEach(Varve::close);
    assertThat(OpenFiles.below(pool)).as("files that closed engines still have open").isEmpty();
  }

  /// The kernel keeps its boot id, so the one in the header changes instead.
  private static void changeBootId(Path layer) throws IOException {
    try (RandomAccessFile file = new RandomAccessFile(layer.toFile(), "rw")) {
      byte[] sector = new byte[512];
      file.readFully(sector);
      int extension = new String(sector, StandardCharsets.ISO_8859_1).indexOf("VRDO");
      boolean pending = (sector[88] & 0x40) != 0;
      if (pending) {
        file.seek(extension + 8 + 24);
        file.writeLong(0);
      }
    }
  }

  List<Path> logs() throws IOException {
    List<Path> logs = new ArrayList<>();
    for (String name : logNames) {
      try (var found = Files.newDirectoryStream(LOGS, name)) {
        found.forEach(logs::add);
      }
    }
    return logs;
  }

  private void deleteLogs() throws IOException {
    for (Path log : logs()) {
      Files.delete(log);
    }
  }

  private static void run(String... command) throws IOException {
    ToolRun.of(List.of(command)).ok();
  }

  @Override
  public void close() throws IOException {
    try (ScratchFileSystem _ = xfs) {
      server.kill();
      closeHomes();
      deleteLogs();
      run("rm", "-r", sockets.toString());
    }
  }
}
