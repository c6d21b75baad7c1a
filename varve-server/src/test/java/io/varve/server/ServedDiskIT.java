// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.RefusedException;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.Internals;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.server.client.ServeLink;
import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("interop")
class ServedDiskIT {
  private static final long SIZE = 8 << 20;

  @TempDir Path folder;

  @Test
  void aClientReadsWhatItWroteAndAVerbTooWhenItHasLeft() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
        client.run("write -P 7 64k 64k");
        client.run("read -P 7 64k 64k");
        assertThat(Internals.of(bed.verbs).diskHost().attachments().isAttached(at("p/a"))).isTrue();
      }
      assertThat(bed.read("a", 65536)).isEqualTo(7);
      // The server deletes the attachment after it has closed the disk.
      ServerBed.await(
          () -> !Internals.of(bed.verbs).diskHost().attachments().isAttached(at("p/a")));
      QemuTools.require().check(bed.verbs.disks().path(at("a")));
    }
  }

  @Test
  @Tag("slow")
  void snapshotsOfAnotherProgramAreTakenWhileAClientWrites() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE);
        NbdShell client = new NbdShell(bed.uri("p/a"))) {
      for (int i = 1; i <= 40; i++) {
        client.run("write -P %d 0 64k".formatted(i));
        bed.verbs.snapshots().create(at("a"), "s" + i, SnapshotKindChoice.AUTO);
      }
      client.run("write -P 99 0 64k");
      for (int i = 1; i <= 40; i++) {
        assertThat(bed.read("a@s" + i, 0)).isEqualTo(i);
      }
      client.run("read -P 99 0 64k");
    }
  }

  @Test
  void whatSnapshotsLeaveIsMergedBeneathAClient() throws Exception {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE);
        NbdShell client = new NbdShell(bed.uri("p/a"))) {
      for (int i = 1; i <= 6; i++) {
        client.run("write -P %d %dk 64k".formatted(i, 64 * i));
        bed.verbs.snapshots().create(at("a"), "s" + i, SnapshotKindChoice.AUTO);
      }
      for (int i = 2; i <= 5; i++) {
        bed.verbs.snapshots().delete(at("a@s" + i));
        bed.verbs.jobs().runAll("p");
      }
      for (int i = 1; i <= 6; i++) {
        client.run("read -P %d %dk 64k".formatted(i, 64 * i));
      }
      awaitLayers(bed, 3);
    }
  }

  /// The server runs jobs too, and another program does not wait for one that the server has.
  private static void awaitLayers(ServerBed bed, int layers) throws Exception {
    for (int i = 0; i < 600 && Math.max(depth(bed), bed.openLayers()) > layers; i++) {
      Thread.sleep(100);
    }
    assertThat(depth(bed)).isEqualTo(layers);
    assertThat(bed.openLayers()).isEqualTo(layers);
  }

  private static int depth(ServerBed bed) {
    return bed.verbs.disks().show(at("a")).depth();
  }

  @Test
  void layersOfALongChainAreMergedByTheServer() throws Exception {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE);
        NbdShell client = new NbdShell(bed.uri("p/a"))) {
      List<DiskAddress> gone = new ArrayList<>();
      for (int i = 1; i <= 40; i++) {
        client.run("write -P %d %dk 64k".formatted(i, 64 * i));
        bed.verbs.snapshots().create(at("a"), "s" + i, SnapshotKindChoice.AUTO);
        if (i > 1 && i < 40) {
          gone.add(at("a@s" + i));
        }
      }
      bed.verbs.snapshots().delete(gone);
      awaitLayers(bed, 3);
      for (int i = 1; i <= 40; i++) {
        client.run("read -P %d %dk 64k".formatted(i, 64 * i));
      }
    }
  }

  @Test
  void aCloneOfADiskInUseHasWhatTheClientWrote() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE);
        NbdShell client = new NbdShell(bed.uri("p/a"))) {
      client.run("write -P 3 0 64k");
      bed.verbs.clones().fast(at("a"), "b");
      client.run("write -P 4 0 64k");
      assertThat(bed.read("b", 0)).isEqualTo(3);
      assertThat(folder.resolve("pool/states")).doesNotExist();
      client.run("read -P 4 0 64k");
    }
  }

  @Test
  void disksSwitchTogetherOrNotAtAll() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE).withDisk("b", SIZE);
        NbdShell a = new NbdShell(bed.uri("p/a"));
        NbdShell b = new NbdShell(bed.uri("p/b"))) {
      a.run("write -P 1 0 64k");
      b.run("write -P 1 0 64k");
      Path before = bed.verbs.disks().path(at("a"));
      Path next = before.resolveSibling("next.qcow2");
      QemuTools.require()
          .createOverlay(next, SIZE, "compat=1.1", before.getFileName().toString(), "qcow2");
      String order =
          """
          {"layers":[{"device":"%s","file":"%s","layer":"%s"},{"device":"%s","file":"%s.none","layer":"%s"}]}\
          """
              .formatted(
                  bed.key("a"), next, UUID.randomUUID(), bed.key("b"), next, UUID.randomUUID());
      assertThat(bed.call("POST", "/api/v1/open-disks/switch", order).status()).isEqualTo(500);
      assertThat(bed.call("GET", "/api/v1/open-disks", null).body()).contains(before.toString());
      a.run("write -P 2 0 64k");
      bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
      assertThat(bed.read("a@s", 0)).isEqualTo(2);
      Files.delete(next);
    }
  }

  /// The layer of the snapshot that was deleted last stays as long as the client writes above it.
  @Test
  @Tag("slow")
  void aJobThatCannotGoOnLeavesTheBooksAlone() throws Exception {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE);
        NbdShell client = new NbdShell(bed.uri("p/a"))) {
      client.run("write -P 1 0 64k");
      bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
      bed.verbs.snapshots().delete(at("a@s"));
      Path books = folder.resolve("pool/varve-books");
      // The server looks every two seconds. Its first try writes, and may be late.
      FileTime before = null;
      for (int i = 0; i < 6 && !Files.getLastModifiedTime(books).equals(before); i++) {
        before = Files.getLastModifiedTime(books);
        Thread.sleep(2500);
      }
      assertThat(Files.getLastModifiedTime(books)).isEqualTo(before);
    }
  }

  @Test
  void aRefusedRevertAdvisesNoRestartOfAGuestThatCannotBeReached() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE);
        NbdShell _ = new NbdShell(bed.uri("p/a"))) {
      bed.verbs.vms().add("web", "serve:" + bed.sockets.resolve(ServeLink.SOCKET) + "#p/a");
      bed.verbs.vms().snapshot("web", "s", VmSnapshotSpec.PLAIN);
      assertThatThrownBy(() -> bed.verbs.snapshots().revertAndDiscard(at("a@s")))
          .isInstanceOfSatisfying(
              RefusedException.class,
              e ->
                  assertThat(e.cure())
                      .containsSubsequence(
                          "vm remove web", "vm add web --libvirt", "vm revert web@s --restart"));
    }
  }

  @Test
  void theLastWordThatServesADiskInUseStays() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE);
        NbdShell client = new NbdShell(bed.uri("p/a"))) {
      bed.server.exports().add("p");
      assertThatThrownBy(() -> bed.server.exports().detach("a", true))
          .isInstanceOf(BusyException.class)
          .hasMessageContaining("also served by: p")
          .hasMessageContaining("varve detach p, then varve detach p/a --force");
      assertThat(bed.server.exports().detach("a", false)).containsExactly("p");
      client.run("write -P 1 0 64k");
      assertThatThrownBy(() -> bed.server.exports().detach("p", false))
          .isInstanceOf(BusyException.class)
          .hasMessageContaining("a client has 'p/a' open");
      client.run("read -P 1 0 64k");
    }
  }

  @Test
  void aDiskGoesBackWhenNoClientHasIt() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
        client.run("write -P 1 0 64k");
        bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
        client.run("write -P 2 0 64k");
        assertThatThrownBy(() -> bed.verbs.snapshots().revertAndDiscard(at("a@s")))
            .isInstanceOf(RefusedException.class)
            .hasMessageContaining("a client of varve serve has disk 'p/a' open")
            .hasMessageContaining("varve vm add NAME --libvirt DOMAIN, or --qmp SOCKET");
      }
      bed.verbs.snapshots().revertAndDiscard(at("a@s"));
      try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
        client.run("read -P 1 0 64k");
      }
    }
  }

  @Test
  void aDiskThatIsTakenFromItsClientCanGoBackAndGrow() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE);
        NbdShell client = new NbdShell(bed.uri("p/a"))) {
      client.run("write -P 1 0 64k");
      bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
      client.run("write -P 2 0 64k");
      assertThatThrownBy(() -> bed.verbs.disks().resize(at("a"), 2 * SIZE, false))
          .isInstanceOfSatisfying(
              RefusedException.class,
              e -> assertThat(e.cure()).contains("varve detach p/a --vm VM --live"));
      bed.server.exports().detach("p/a", true);
      bed.verbs.snapshots().revertAndDiscard(at("a@s"));
      bed.verbs.disks().resize(at("a"), 2 * SIZE, false);
      bed.server.exports().attach("p/a");
      try (NbdShell again = new NbdShell(bed.uri("p/a"))) {
        again.run("read -P 1 0 64k");
        again.run("read -P 0 %d 64k".formatted(SIZE));
      }
    }
  }

  @Test
  void aDiskKeepsItsNameWhileAClientHasItOrWaitsForIt() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE).withDisk("b", SIZE);
        NbdShell client = NbdShell.waiting(bed.server.socket(), "p/a")) {
      client.run("write -P 1 0 64k");
      assertThatThrownBy(() -> bed.verbs.disks().rename(at("a"), "old"))
          .hasMessageContaining("by name");
      bed.verbs.disks().rename(at("b"), "other");

      bed.end();
      assertThatThrownBy(() -> bed.verbs.disks().rename(at("a"), "old"))
          .hasMessageContaining("by name");
      try (DiskServer _ = bed.serving()) {
        client.run("read -P 1 0 64k");
        client.end();
      }
    }
  }

  @Test
  void aSnapshotOfAVmNamesTheDiskThatItLeavesOut() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE).withDisk("b", SIZE);
        NbdShell client = new NbdShell(bed.uri("p/a"))) {
      client.run("write -P 1 0 64k");
      bed.verbs.vms().add("vm", "serve:" + bed.sockets.resolve("varve-api.sock") + "#p/a,p/b");

      assertThat(bed.verbs.vms().snapshot("vm", "s", VmSnapshotSpec.PLAIN).troubles())
          .singleElement()
          .asString()
          .contains("'p/b' is left out");
    }
  }

  @Test
  void noOtherVerbOrWriterGetsAFrozenLayerBeforeItsRoleIsDurable() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE);
        NbdShell client = new NbdShell(bed.uri("p/a"))) {
      client.run("write -P 1 0 64k");
      Path old = bed.verbs.disks().path(at("a"));
      List<Throwable> refusals = new CopyOnWriteArrayList<>();
      try (Varve other =
          Varve.open(
              EngineConfig.of(bed.home, SqliteCatalog.open(bed.home.resolve("catalog.db")))
                  .withLockWait(Duration.ofMillis(50)))) {
        Runnable attempts =
            () -> {
              refusals.add(
                  catchThrowable(
                      () -> FileStorage.open(old, FileAccess.READ_WRITE, LockMode.WRITER).close()));
              refusals.add(catchThrowable(() -> other.clones().fast(at("a@s"), "c")));
            };
        StepHook hook =
            (_, step) -> {
              if (step.equals("freeze")) {
                CompletableFuture.runAsync(attempts).join();
              }
            };
        try (Varve verbs = bed.engine(hook)) {
          verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
        }
      }

      assertThat(refusals)
          .hasExactlyElementsOfTypes(ImageInUseException.class, BusyException.class);
    }
  }

  @Test
  void metricsNameClosedDisksToo() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE).withDisk("b", SIZE)) {
      new NbdShell(bed.uri("p/b")).close();
      ServerBed.awaitNoClient(bed.server);
      bed.verbs.disks().rename(at("b"), "c");
      String info = "varve_disk_info{disk=\"%s\",name=\"%s\"} 1";
      assertThat(bed.call("GET", "/metrics", null).body())
          .contains(info.formatted(bed.key("a"), "p/a"), info.formatted(bed.key("c"), "p/c"));
    }
  }

  @Test
  void metricsCountBytesRequestsLayersAndPauses() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE);
        NbdShell client = new NbdShell(bed.uri("p/a"))) {
      client.run("write 0 8k");
      client.run("read 0 4k");
      bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);

      String text = bed.call("GET", "/metrics", null).body();

      assertThat(text.replace("disk=\"" + bed.key("a") + '"', "a"))
          .contains(
              "varve_disk_written_bytes_total{a} 8192.0\n",
              "varve_disk_read_bytes_total{a} 4096.0\n",
              "varve_disk_chain_depth{a} 2.0\n",
              "varve_vm_pause_seconds_count{a} 1\n")
          .containsPattern("varve_disk_request_duration_seconds_count\\{a,\\w+=\"write\"} 1\n");
    }
  }
}
