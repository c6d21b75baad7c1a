// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.server.client.ServeLink;
import io.varve.testkit.QemuGuest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What a VM has beside its served disk. Its processor stands.
@Tag("interop")
@Tag("guest")
class ServedStateIT {
  @TempDir Path folder;
  private ServerBed bed;
  private Path variables;

  @BeforeEach
  void serve() throws IOException {
    bed = new ServerBed(folder).withDisk("a", 1 << 20);
    variables = Files.write(folder.resolve("variables"), new byte[128 << 10]);
  }

  @AfterEach
  void end() throws IOException {
    bed.close();
  }

  private QemuGuest start() throws IOException {
    return QemuGuest.start(
        ServedGuestIT.setup(bed.server.socket(), "a")
            .withArguments("-S", "-drive", "if=pflash,format=raw,file=" + variables));
  }

  private void snapshot(QemuGuest guest) {
    bed.verbs.vms().add("vm", "qmp:" + guest.monitor(0));
    bed.verbs.vms().snapshot("vm", "s", VmSnapshotSpec.PLAIN);
  }

  @Test
  void changedVariablesGoBackOnlyWithAVmThatIsOff() throws IOException {
    try (QemuGuest guest = start()) {
      snapshot(guest);
      Files.write(variables, new byte[] {7}, StandardOpenOption.WRITE);
      assertThatThrownBy(
              () -> bed.verbs.vms().revert("vm", "s", new VmRevertSpec(null, true, true)))
          .hasMessageContaining("has changed since @s")
          .isInstanceOfSatisfying(
              VarveException.class, e -> assertThat(e.code()).isEqualTo(ProblemCode.VM_RUNS));
    }
    bed.verbs.vms().revert("vm", "s", new VmRevertSpec("later", false));
    assertThat(Files.readAllBytes(variables)[0]).isZero();
    bed.verbs.vms().revert("vm", "later", new VmRevertSpec(null, false, true));
    assertThat(Files.readAllBytes(variables)[0]).isEqualTo((byte) 7);
  }

  @Test
  void aSnapshotAndTheStateBeforeAResetHaveVariablesAndDefinition() throws IOException {
    try (QemuGuest guest = start()) {
      snapshot(guest);
      assertThat(bed.verbs.vms().revert("vm", "s", new VmRevertSpec("left", true)).snapshots())
          .hasSize(2)
          .allSatisfy(state -> {
            assertThat(state.files()).containsExactly("uefi-vars");
            assertThat(state.reached()).isEqualTo(Consistency.CRASH);
          });
    }
    try (var states = Files.list(folder.resolve("pool/states"))) {
      assertThat(states)
          .hasSize(2)
          .allSatisfy(
              state -> assertThat(state.resolve("definition")).content().contains("if=pflash"));
    }
  }

  @Test
  void whatCannotBeReachedIsRefusedWithACure() throws IOException {
    try (QemuGuest guest = start()) {
      bed.verbs.vms().add("vm", "qmp:" + guest.monitor(0));
      requireRefused(new VmSnapshotSpec(false, true), "Resume the VM");
      requireRefused(new VmSnapshotSpec(true, false), "Resume the VM");
      bed.verbs.vms().remove("vm");
      bed.verbs.vms().add("vm", "serve:" + bed.sockets.resolve(ServeLink.SOCKET) + "#p/a");
      requireRefused(new VmSnapshotSpec(true, false), "--qmp SOCKET");
      requireRefused(new VmSnapshotSpec(false, true), "--qmp SOCKET");
    }
  }

  private void requireRefused(VmSnapshotSpec spec, String cure) {
    assertThatThrownBy(() -> bed.verbs.vms().snapshot("vm", "s", spec))
        .isInstanceOfSatisfying(VarveException.class, e -> assertThat(e.cure()).contains(cure));
    assertThat(bed.verbs.snapshots().list(at("a"))).isEmpty();
  }

  @Test
  void anotherClientDoesNotFreeTheDiskOfAGuestThatHasNotConnectedAgain() throws Exception {
    try (QemuGuest guest = start()) {
      snapshot(guest);
      bed.end();
      try (DiskServer next = bed.serving()) {
        new NbdShell(bed.uri("p/a")).end();
        ServerBed.awaitNoClient(next);

        assertThatThrownBy(() -> bed.verbs.snapshots().revertAndDiscard(at("a@s")))
            .hasMessageContaining("a client of varve serve has disk 'p/a' open");
      }
    }
  }

  @Test
  void aClientThatHasComeBackFreesItsDiskWhenItLeaves() throws Exception {
    bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
    try (NbdShell client = NbdShell.waiting(bed.server.socket(), "p/a")) {
      client.run("sleep 20");
      bed.end();
      try (DiskServer next = bed.serving()) {
        client.run("write -P 1 0 4k");
        client.end();
        ServerBed.awaitNoClient(next);

        bed.verbs.snapshots().revertAndDiscard(at("a@s"));

        assertThat(bed.read("a", 0)).isZero();
      }
    }
  }
}
