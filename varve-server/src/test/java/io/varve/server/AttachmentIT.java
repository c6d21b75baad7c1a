// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.Channel;
import io.varve.api.Observer;
import io.varve.api.export.DetachDisk;
import io.varve.api.export.DetachedDisk;
import io.varve.api.export.ExportOperations;
import io.varve.engine.BusyException;
import io.varve.engine.Varve;
import io.varve.engine.model.ApplySpec;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.AttachmentState;
import io.varve.engine.serve.Attachments;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.view.Internals;
import io.varve.nbd.NbdClient;
import io.varve.ops.auth.Caller;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.server.client.ServeLink;
import io.varve.testkit.ToolRun;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Attachments as other homes and hosts see them. This process is the guest.
@Tag("interop")
class AttachmentIT {
  private static final long SIZE = 1 << 20;

  @TempDir Path folder;
  private ServerBed bed;

  @BeforeEach
  void start() throws IOException {
    bed = new ServerBed(folder).withDisk("a", SIZE);
    bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
  }

  @AfterEach
  void end() throws IOException {
    bed.close();
  }

  private static void write(NbdClient client, int value) throws IOException {
    client.write(0, ByteBuffer.wrap(new byte[] {(byte) value}));
  }

  private static int read(NbdClient client) throws IOException {
    ByteBuffer one = ByteBuffer.allocate(1);
    client.read(0, one);
    return one.get(0);
  }

  /// Leaves the disk awaited by this process, without a server.
  private void stopUnderGuest() throws IOException {
    NbdClient guest = bed.connect("p/a");
    write(guest, 7);
    bed.end();
    ServerBed.abandon(guest);
  }

  private static void revert(Varve engine) {
    engine.snapshots().revertAndDiscard(at("a@s"));
  }

  @Test
  void aRowExistsExactlyWhileAClientIsConnected() throws IOException {
    assertThat(bed.states("a")).isEmpty();
    try (NbdClient _ = bed.connect("p/a")) {
      Attachment row = Internals.of(bed.verbs).diskHost().attachments().list(at("a")).getFirst();
      assertThat(row.state()).isEqualTo(AttachmentState.CONNECTED);
      assertThat(row.protocol()).isEqualTo("nbd");
      assertThat(row.clients()).containsExactly(ClientProcess.of(ProcessHandle.current().pid()));
    }
    ServerBed.awaitNoClient(bed.server);
    assertThat(bed.states("a")).isEmpty();
  }

  @Test
  void aSecondHomeTakesALiveSnapshotThroughTheRow() throws IOException {
    try (Varve second = bed.otherHome("second", null);
        NbdClient guest = bed.connect("p/a")) {
      write(guest, 1);
      second.snapshots().create(at("a"), "live", SnapshotKindChoice.AUTO);
      write(guest, 2);
      assertThat(bed.read("a@live", 0)).isEqualTo(1);
      assertThat(read(guest)).isEqualTo(2);
    }
  }

  @Test
  void noHomeOrHostChangesADiskBeneathAWaitingGuest() throws IOException {
    try (Varve second = bed.otherHome("second", null);
        Varve remote = bed.otherHome("remote", "h2")) {
      stopUnderGuest();
      assertThat(bed.states("a")).containsExactly(AttachmentState.AWAITING_RECONNECT);
      String host =
          Internals.of(remote).diskHost().attachments().list(at("a")).getFirst().owner().hostName();
      for (Varve engine : List.of(bed.verbs, second, remote)) {
        List<Runnable> changes =
            List.of(
                () -> revert(engine),
                () -> engine.disks().resize(at("a"), 2 * SIZE, false),
                () -> engine.disks().delete(at("a"), true, null),
                () -> engine.data().zero(at("a"), 0, 512));
        for (Runnable change : changes) {
          assertThatThrownBy(change::run)
              .isInstanceOf(BusyException.class)
              .hasMessageContaining("varve detach p/a --force");
        }
      }
      assertThatThrownBy(() -> remote.snapshots().create(at("a"), "t", SnapshotKindChoice.AUTO))
          .hasMessageContaining("on host '" + host + "'");
      assertThat(remote.upkeep().doctor("p", new DoctorSpec(false, false)).ailments())
          .extracting(DoctorReport.Ailment::kind)
          .containsExactly(DoctorReport.Kind.AWAITS_SERVER);
      second.snapshots().create(at("a"), "t", SnapshotKindChoice.AUTO);
    }
    try (DiskServer _ = bed.serving();
        NbdClient guest = bed.connect("p/a")) {
      assertThat(read(guest)).isEqualTo(7);
      assertThat(bed.states("a")).containsExactly(AttachmentState.CONNECTED);
    }
  }

  @Test
  void aWaitingGuestGetsErrorsAfterAnotherProgramHasWritten() throws IOException {
    stopUnderGuest();
    String file = bed.verbs.disks().path(at("a")).toString();
    ToolRun.of(List.of("qemu-io", "-f", "qcow2", "-c", "write -P 9 0 512", file)).ok();
    try (DiskServer _ = bed.serving();
        NbdClient guest = bed.connect("p/a")) {
      assertThatThrownBy(() -> read(guest)).isInstanceOf(IOException.class);
      assertThat(bed.states("a")).containsExactly(AttachmentState.REVOKED);
    }
    assertThat(bed.read("a", 0)).isEqualTo(9);
  }

  @Test
  void aWaitingGuestContinuesAfterReadersAndAMerge() throws IOException {
    stopUnderGuest();
    String file = bed.verbs.disks().path(at("a")).toString();
    ToolRun.of(List.of("qemu-img", "check", file)).ok();
    for (int restart = 0; restart < 2; restart++) {
      NbdClient guest;
      try (DiskServer _ = bed.serving()) {
        guest = bed.connect("p/a");
        assertThat(read(guest)).isEqualTo(7);
      }
      ServerBed.abandon(guest);
      if (restart == 0) {
        bed.verbs.snapshots().delete(at("a@s"));
        bed.verbs.jobs().runAll("p");
      }
    }
  }

  @Test
  void aDiffStreamDoesNotMoveADiskBeneathAWaitingGuest() throws IOException {
    bed.verbs.data().write(at("a"), 0, new ByteArrayInputStream(new byte[] {3}), 1);
    bed.verbs.snapshots().create(at("a"), "t", SnapshotKindChoice.AUTO);
    ByteArrayOutputStream full = new ByteArrayOutputStream();
    ByteArrayOutputStream changes = new ByteArrayOutputStream();
    bed.verbs.diffs().send(null, at("a@s"), DiffSpec.USUAL, full);
    bed.verbs.diffs().send(at("a@s"), at("a@t"), DiffSpec.USUAL, changes);
    bed.verbs
        .diffs()
        .apply(at("p/b"), new ByteArrayInputStream(full.toByteArray()), ApplySpec.USUAL);
    bed.server.exports().attach("p/b");
    NbdClient guest = bed.connect("p/b");
    bed.end();
    ServerBed.abandon(guest);
    assertThatThrownBy(() ->
            bed.verbs
                .diffs()
                .apply(at("b"), new ByteArrayInputStream(changes.toByteArray()), ApplySpec.USUAL))
        .hasMessageContaining("waiting to reconnect");
    assertThat(bed.read("b", 0)).isZero();
  }

  @Test
  void anotherServerDoesNotGetAnAwaitedDisk() throws IOException {
    try (Varve second = bed.otherHome("second", null);
        Varve remote = bed.otherHome("remote", "h2")) {
      stopUnderGuest();
      // Two hosts normally use the same socket path.
      String same = ServeLink.address(bed.sockets);
      assertThatThrownBy(() -> open(remote, same)).hasMessageContaining("on host");
      assertThatThrownBy(() -> open(second, "serve:/other")).hasMessageContaining("another server");
    }
  }

  private static void open(Varve engine, String server) {
    Internals.of(engine)
        .diskHost()
        .open(at("a"), new DiskHost.Claim(server, "nbd", ClientProcess.UNKNOWN))
        .close();
  }

  @Test
  void aServerWhoseEpochIsRevokedStopsAndStaysOut() throws IOException {
    try (Varve remote = bed.otherHome("remote", "h2")) {
      NbdClient guest = bed.connect("p/a");
      write(guest, 1);
      Attachment revoked = Internals.of(remote).diskHost().attachments().revoke(at("a"));
      assertThatThrownBy(() -> write(guest, 2)).isInstanceOf(IOException.class);
      assertThatThrownBy(guest::flush).isInstanceOf(IOException.class);
      ServerBed.abandon(guest);
      assertThatThrownBy(() -> bed.connect("p/a")).hasMessageContaining("varve attach p/a");
      assertThat(bed.read("a", 0)).isEqualTo(1);

      assertThat(bed.server.exports().attach("p/a").refused()).isEmpty();
      try (NbdClient again = bed.connect("p/a")) {
        assertThat(read(again)).isEqualTo(1);
        assertThat(Internals.of(remote).diskHost().attachments().list(at("a")))
            .singleElement()
            .satisfies(row -> assertThat(row.epoch()).isNotEqualTo(revoked.epoch()));
      }
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aForcedDetachNeedsNoServer(boolean change) throws IOException {
    try (Varve remote = bed.otherHome("remote", "h2")) {
      stopUnderGuest();
      DetachedDisk result = detach(remote, folder.resolve("remote"));
      assertThat(result.revokedOn()).isNotNull();
      assertThat(bed.states("a")).containsExactly(AttachmentState.REVOKED);
      if (change) {
        revert(remote);
      }
    }
    try (DiskServer next = bed.serving()) {
      assertThat(next.exports().attach("p/a").refused()).hasSize(change ? 1 : 0);
      if (change) {
        assertThatThrownBy(() -> bed.connect("p/a")).hasMessageContaining("has changed since");
      } else {
        bed.connect("p/a").close();
      }
    }
  }

  private static DetachedDisk detach(Varve engine, Path home) {
    return new Dispatcher(
            new Dispatcher.Environment(() -> engine, home, InstantSource.system(), Map.of()))
        .client(Caller.trusted("test", Channel.COMMAND))
        .call(ExportOperations.DETACH, new DetachDisk("p", "a", true, null, false), Observer.NONE)
        .result();
  }

  @Test
  void aForcedDetachWithoutAServerAlsoRemovesTheExport() throws IOException {
    stopUnderGuest();
    detach(bed.verbs, bed.home);
    try (DiskServer next = bed.serving()) {
      assertThat(next.exports().list()).isEmpty();
    }
  }

  /// The second forced detach marks the layer again, with other content.
  @Test
  void aLaterRevocationDoesNotVouchForAnEarlierOne() throws IOException {
    stopUnderGuest();
    Internals.of(bed.verbs).diskHost().attachments().revoke(at("a"));
    try (DiskServer next = bed.serving();
        NbdShell other = new NbdShell(bed.uri("p/a"))) {
      other.run("write -P 9 0 4k");
      next.exports().detach("p/a", true);
      assertThat(next.exports().attach("p/a").refused())
          .containsExactly(ProcessHandle.current().pid());
      assertThatThrownBy(() -> bed.connect("p/a")).hasMessageContaining("has changed since");
    }
  }

  @Test
  void aTimeStampIsNoChange() throws IOException {
    stopUnderGuest();
    Internals.of(bed.verbs).diskHost().attachments().revoke(at("a"));
    Files.setLastModifiedTime(bed.verbs.disks().path(at("a")), FileTime.fromMillis(0));
    try (DiskServer next = bed.serving()) {
      assertThat(next.exports().attach("p/a").refused()).isEmpty();
    }
  }

  @Test
  void aGuestIsAwaitedWhileItsProcessLivesAndAnyOtherForThirtySeconds() throws Exception {
    bed.withDisk("b", SIZE);
    try (NbdShell proxy = new NbdShell(bed.uri("p/b"))) {
      proxy.run("read 0 512");
      stopUnderGuest();
    }
    AtomicReference<Instant> now = new AtomicReference<>(Instant.EPOCH);
    try (DiskServer next = bed.serving(now::get)) {
      next.disks().reconcile();
      // A tool that comes and goes is not the guest.
      try (NbdShell tool = new NbdShell(bed.uri("p/a"))) {
        tool.run("read 0 512");
      }
      ServerBed.awaitNoClient(next);
      now.set(Instant.EPOCH.plusSeconds(29));
      next.disks().reconcile();
      assertThat(bed.states("b")).containsExactly(AttachmentState.AWAITING_RECONNECT);
      now.set(Instant.EPOCH.plusSeconds(31));
      next.disks().reconcile();
      assertThat(bed.states("b")).isEmpty();
      assertThat(bed.states("a")).containsExactly(AttachmentState.AWAITING_RECONNECT);
    }
  }

  @Test
  @Tag("slow")
  void aGuestWhoseWritesWereLostNeverSeesAFlushSucceed() throws IOException {
    bed.end();
    ServerProcess first = new ServerProcess(bed.home, bed.sockets);
    NbdClient guest = bed.connect("p/a");
    write(guest, 7);
    first.kill();
    ServerBed.abandon(guest);
    try (NbdShell foreign = NbdShell.onFile(bed.verbs.disks().path(at("a")))) {
      foreign.run("write -P 5 64k 512");
    }
    for (int start = 0; start < 2; start++) {
      try (DiskServer _ = bed.serving()) {
        NbdClient again = bed.connect("p/a");
        assertThatThrownBy(() -> read(again)).isInstanceOf(IOException.class);
        assertThatThrownBy(() -> write(again, 1)).isInstanceOf(IOException.class);
        assertThatThrownBy(again::flush).isInstanceOf(IOException.class);
        ServerBed.abandon(again);
        try (NbdShell restarted = new NbdShell(bed.uri("p/a"))) {
          restarted.run("read -P 5 64k 512");
        }
      }
    }
  }

  @Test
  void aRowThatWasLostWithTheMetadataLogIsWrittenAgain() throws IOException {
    try (NbdClient guest = bed.connect("p/a")) {
      Attachments rows = Internals.of(bed.verbs).diskHost().attachments();
      rows.release(rows.list(at("a")).getFirst());
      ServerBed.await(() -> rows.isAttached(at("a")));
      write(guest, 1);
    }
  }
}
