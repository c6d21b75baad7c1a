// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static io.varve.testkit.vhost.BlockDriver.filled;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.BusyException;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.AttachmentState;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.ExportControl;
import io.varve.engine.serve.VhostSockets;
import io.varve.engine.view.Internals;
import io.varve.testkit.Await;
import io.varve.testkit.vhost.BlockDriver;
import io.varve.testkit.vhost.VhostFrontEnd;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The place of vhost-user in the server: sockets, attachments, restarts and detaching.
class VhostServerIT {
  @TempDir Path folder;

  private static Path socket(ServerBed bed, String export) {
    return VhostSockets.path(bed.sockets.resolve(DiskHost.NBD_SOCKET), at(export));
  }

  @Test
  void aSocketLivesAsLongAsItsExport() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", 1 << 20)) {
      Path socket = bed.server.exports().attach("a").vhostSocket();
      assertThat(socket).isEqualTo(bed.sockets.resolve("vhost/p/a.sock"));
      assertThat(VhostSockets.parse(socket))
          .isEqualTo(new VhostSockets.Served(bed.server.socket(), at("p/a")));
      assertThat(Files.getPosixFilePermissions(socket))
          .isEqualTo(Files.getPosixFilePermissions(bed.server.socket()));

      try (VhostFrontEnd vm = VhostFrontEnd.start(socket)) {
        vm.disk().write(8, filled(5, 512)).data();
        Attachment row =
            Internals.of(bed.verbs).diskHost().attachments().list(at("p/a")).getFirst();
        assertThat(row.protocol()).isEqualTo(VhostSockets.PROTOCOL);
        assertThat(row.clients()).containsExactly(ClientProcess.of(ProcessHandle.current().pid()));
        assertThat(bed.server.exports().list().getFirst().clients()).isOne();
        assertThatThrownBy(() -> bed.server.exports().detach("a", false))
            .isInstanceOf(BusyException.class);

        bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
        vm.disk().write(8, filled(6, 512)).data();
        try (VhostFrontEnd reader =
            VhostFrontEnd.start(bed.server.exports().attach("a@s").vhostSocket())) {
          assertThat(reader.isReadOnly()).isTrue();
          assertThat(reader.disk().read(8, 512).data()).isEqualTo(filled(5, 512));
        }
      }
      ServerBed.awaitNoClient(bed.server);
      bed.server.exports().detach("a", false);
      assertThat(socket).doesNotExist();
      assertThat(bed.read("p/a", 4096)).isEqualTo(6);
    }
  }

  @Test
  void aDetachWaitsForAClientThatIsLeaving() throws Exception {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", 1 << 20)) {
      FutureTask<List<String>> detach =
          new FutureTask<>(() -> bed.server.exports().detach("a", false));
      try (VhostFrontEnd _ = VhostFrontEnd.start(bed.server.exports().attach("a").vhostSocket())) {
        Thread thread = Thread.ofPlatform().start(detach);
        Await.until(
            "the detach waits",
            () -> detach.isDone() || thread.getState() == Thread.State.TIMED_WAITING);
      }
      assertThat(detach.get()).isEmpty();
    }
  }

  @Test
  void aForcedDetachSuspendsTheGuestUntilTheNextAttach() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", 1 << 20);
        VhostFrontEnd vm = VhostFrontEnd.start(bed.server.exports().attach("a").vhostSocket())) {
      bed.server.exports().detach("a", true);
      vm.socket().awaitClosed();
      BlockDriver.Request waiting = vm.disk().write(0, filled(1, 512));
      assertThatThrownBy(vm::connect).isInstanceOf(IOException.class);

      assertThat(bed.server.exports().attach("a").refused()).isEmpty();
      vm.connect();
      assertThat(waiting.await()).isEqualTo(BlockDriver.OK);
    }
  }

  @Test
  @Tag("slow")
  void aGuestLosesNothingWhenTheServerStopsOrIsKilled() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", 16 << 20);
        VhostFrontEnd vm = VhostFrontEnd.start(bed.server.exports().attach("a").vhostSocket())) {
      List<BlockDriver.Request> writes = new ArrayList<>();
      Runnable burst =
          () -> {
            for (int i = 0; i < 30; i++) {
              writes.add(vm.disk().write(128L * writes.size(), filled(writes.size() + 1, 4096)));
            }
          };
      burst.run();
      bed.end();
      assertThat(socket(bed, "p/a")).doesNotExist();
      assertThat(bed.states("p/a")).containsExactly(AttachmentState.AWAITING_RECONNECT);

      try (ServerProcess doomed = new ServerProcess(bed.home, bed.sockets)) {
        vm.connect();
        burst.run();
        writes.get(40).await();
        burst.run();
        doomed.kill();
      }
      try (DiskServer _ = bed.serving()) {
        vm.connect();
        for (int i = 0; i < writes.size(); i++) {
          assertThat(writes.get(i).await()).isEqualTo(BlockDriver.OK);
          assertThat(vm.disk().read(128L * i, 4096).data()).isEqualTo(filled(i + 1, 4096));
        }
      }
    }
  }

  @Test
  void aNameThatIsTooLongForASocketIsStillExported() throws IOException {
    String name = "d".repeat(63);
    String snapshot = "p/" + name + "@" + name;
    try (ServerBed bed = new ServerBed(folder).withDisk(name, 1 << 20)) {
      bed.verbs.snapshots().create(at(name), name, SnapshotKindChoice.AUTO);
      assertThat(bed.server.exports().attach(snapshot).vhostSocket()).isNull();
      assertThatThrownBy(() -> socket(bed, snapshot)).hasMessageContaining("longer than 107 bytes");
      assertThat(bed.server.exports().list())
          .extracting(ExportControl.Export::disk)
          .contains(snapshot);
    }
  }
}
