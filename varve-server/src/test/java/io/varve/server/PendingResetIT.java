// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.BusyException;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.serve.AttachmentState;
import io.varve.engine.vm.ServingWriter;
import io.varve.nbd.NbdClient;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A revert of a running VM stops halfway, and the next server completes it.
class PendingResetIT {
  @TempDir Path folder;
  private ServerBed bed;
  private NbdClient guest;

  @BeforeEach
  void start() throws IOException {
    ScriptedGuest.boot();
    bed = new ServerBed(folder).withDisk("a", 1 << 20);
    bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
    guest = bed.connect("p/a");
    guest.write(0, ByteBuffer.wrap(new byte[] {7}));
    bed.verbs.vms().add("vm", "scripted:" + bed.server.socket());
  }

  @AfterEach
  void end() throws IOException {
    bed.close();
  }

  private void interruptAt(String command) throws IOException {
    ScriptedGuest.refused = command;
    ServingWriter writer = bed.server.disks().writer();
    assertThatThrownBy(() -> writer.revert("vm", List.of("p/a"), "s", null, null))
        .hasMessageContaining("does not answer");
  }

  private void stop() throws IOException {
    bed.end();
    ServerBed.abandon(guest);
  }

  private int read() throws IOException {
    NbdClient client = bed.connect("p/a");
    try {
      ByteBuffer one = ByteBuffer.allocate(1);
      client.read(0, one);
      return one.get(0);
    } finally {
      ServerBed.abandon(client);
    }
  }

  @Test
  void aRevertedDiskFailsUntilItsGuestIsReset() throws IOException {
    interruptAt("reset");
    stop();
    assertThat(bed.states("a")).containsExactly(AttachmentState.RESET_PENDING);
    assertThatThrownBy(() -> bed.verbs.disks().resize(at("a"), 2 << 20, false))
        .isInstanceOf(BusyException.class);
    try (DiskServer next = bed.serving()) {
      NbdClient early = bed.connect("p/a");
      assertThatThrownBy(() -> early.read(0, ByteBuffer.allocate(1)))
          .isInstanceOf(IOException.class);
      ServerBed.abandon(early);
      ScriptedGuest.refused = "";
      next.disks().finishReverts();
      assertThat(ScriptedGuest.COMMANDS).endsWith("reset", "resume");
      assertThat(bed.states("a")).containsExactly(AttachmentState.AWAITING_RECONNECT);
      assertThat(read()).isZero();
    }
  }

  @Test
  void aGuestWhoseDiskIsUnchangedResumesWithoutAReset() throws IOException {
    interruptAt("pause");
    stop();
    try (DiskServer next = bed.serving()) {
      next.disks().finishReverts();
      assertThat(ScriptedGuest.COMMANDS).containsExactly("resume");
      assertThat(read()).isEqualTo(7);
    }
  }

  @Test
  void aPendingResumeOutlastsTheGuestsConnection() throws IOException {
    interruptAt("resume");
    ServerBed.abandon(guest);
    assertThat(read()).isZero();
    ServerBed.awaitNoClient(bed.server);
    assertThat(bed.states("a")).containsExactly(AttachmentState.RESET_PENDING);
    ScriptedGuest.refused = "";
    bed.server.disks().finishReverts();
    assertThat(ScriptedGuest.COMMANDS).containsExactly("pause", "reset", "resume");
  }
}
