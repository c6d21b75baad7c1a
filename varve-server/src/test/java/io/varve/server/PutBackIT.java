// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.serve.DiskHost;
import io.varve.server.disk.ClientNotes;
import io.varve.server.disk.PutBacks;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A server is killed, or fails, while it puts back the writes that the last one left.
@Tag("interop")
class PutBackIT {
  @TempDir Path folder;
  private ServerBed bed;
  private final List<String> log = new CopyOnWriteArrayList<>();

  @BeforeEach
  void killAServer() throws IOException {
    bed = new ServerBed(folder).withDisk("a", 1 << 20);
    KilledState killed;
    try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
      client.run("write -P 3 0 64k");
      killed = new KilledState(bed, "a");
    }
    bed.end();
    killed.restore();
  }

  @AfterEach
  void end() throws IOException {
    bed.close();
  }

  private boolean putBack(Consumer<String> lines) throws IOException {
    return PutBacks.prepare(bed.verbs, new ClientNotes(bed.sockets, bed.home), lines).run();
  }

  private Path beside(String suffix) {
    return bed.sockets.resolve(bed.key("a") + suffix);
  }

  /// The server logs once it has written and flushed the disk.
  private void dieAfterTheFlush() {
    assertThatThrownBy(() ->
            putBack(_ -> {
              throw new InternalError("killed");
            }))
        .isInstanceOf(InternalError.class);
  }

  private void requirePutBack() throws IOException {
    log.clear();
    assertThat(putBack(log::add)).isTrue();
    assertThat(log).singleElement().asString().startsWith("p/a: replayed");
    assertThat(bed.read("a", 0)).isEqualTo(3);
  }

  /// Leaves the copy, and the text file as it was.
  private void failAtTheLastStep() throws IOException {
    Path inTheWay = Files.createDirectories(beside(DiskHost.CLIENTS + ".new").resolve("full"));
    assertThat(putBack(log::add)).isFalse();
    Files.delete(inTheWay);
    Files.delete(inTheWay.getParent());
  }

  @Test
  void theCopyOutlivesTheTextFile() throws IOException {
    failAtTheLastStep();

    requirePutBack();
  }

  @Test
  void aKillAfterWritesIntoANewLayerIsNoChangeOfTheDisk() throws IOException {
    Path old = bed.verbs.disks().show(at("a")).file();
    FileTime killed = Files.getLastModifiedTime(old);
    // As after a snapshot that the first kill cut short.
    Path announced = Files.move(bed.home.resolve("server"), folder.resolve("server"));
    bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
    Files.move(announced, bed.home.resolve("server"));
    Files.setLastModifiedTime(old, killed);

    dieAfterTheFlush();

    requirePutBack();
  }

  @Test
  void theCopyOfAServerThatGaveUpDoesNotCoverWhatAVmWroteSince() throws IOException {
    failAtTheLastStep();
    Files.setLastModifiedTime(beside(DiskHost.OWED), FileTime.from(Instant.now().minusSeconds(9)));
    try (NbdShell vm = NbdShell.onFile(bed.verbs.disks().show(at("a")).file())) {
      vm.run("write -P 5 0 512");
    }

    assertThat(putBack(log::add)).isTrue();

    assertThat(log.getLast()).contains("discarded");
    assertThat(bed.read("a", 0)).isEqualTo(5);
  }
}
