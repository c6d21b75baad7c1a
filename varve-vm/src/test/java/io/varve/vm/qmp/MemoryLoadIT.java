// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.testkit.GuestSetup;
import io.varve.testkit.QemuGuest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// VMs that were started and whose guests never run.
@Tag("interop")
@Tag("guest")
class MemoryLoadIT {
  @TempDir Path folder;
  private GuestSetup setup;

  @BeforeEach
  void lay() throws IOException {
    setup = GuestSetup.on(new TestLayers(folder).first());
  }

  private static RunningVm connect(QemuGuest guest) throws VmException {
    return new QmpLink().connect(guest.monitor(0).toString());
  }

  @Test
  void memoryThatDoesNotFitIsRefusedAndTheVmWaitsOn() throws IOException {
    Path memory = Files.writeString(folder.resolve("memory"), "no memory");
    try (QemuGuest guest = QemuGuest.start(setup.withArguments("-incoming", "defer"));
        RunningVm vm = connect(guest)) {
      String line = vm.definition();
      SavedMemory other =
          new SavedMemory(memory, "QEMU 99.0.0", line.replace("-m 128", "-m 64 -device nvme"));
      assertThatExceptionOfType(VmException.class)
          .isThrownBy(() -> vm.loadMemory(other))
          .withMessageContaining("instead of 99.0.0 or newer")
          .withMessageContaining("-m 128 instead of -m 64; no -device nvme");
      assertThat(vm.state()).isEqualTo(VmState.WAITING);
      assertThatExceptionOfType(VmException.class)
          .isThrownBy(() -> vm.switchTo(List.of(), SwitchOrder.PLAIN))
          .withMessageContaining("waiting for its memory");

      assertThatExceptionOfType(VmException.class)
          .isThrownBy(() -> vm.loadMemory(new SavedMemory(memory, vm.program(), line)))
          .withMessageContaining("QEMU exited because it could not read the memory")
          // Older ones end before they tell why.
          .withMessageMatching(".*: (load of migration failed|no VM listens).*");
    }
  }

  @Test
  void aVmThatDoesNotWaitIsLeftAlone() throws IOException {
    try (QemuGuest guest = QemuGuest.start(setup.withArguments("-S"));
        RunningVm vm = connect(guest)) {
      SavedMemory memory = new SavedMemory(folder, vm.program(), vm.definition());
      assertThatExceptionOfType(VmException.class)
          .isThrownBy(() -> vm.loadMemory(memory))
          .withMessageContaining("is not waiting for its memory")
          .satisfies(refusal -> assertThat(refusal.cure()).contains("-incoming defer"));
      assertThat(vm.state()).isEqualTo(VmState.PAUSED);
    }
  }
}
