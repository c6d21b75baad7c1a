// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.testkit.Effort;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.GuestSetup;
import io.varve.testkit.QemuGuest;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.Seed;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// One VM without an agent, its disks given as nodes with names and served by a thread of their
/// own. It is taken back to earlier states, with memory and without.
@Tag("interop")
@Tag("guest")
class MemoryIT {
  @TempDir static Path folder;
  static TestLayers layers;
  static GuestSetup setup;
  static QemuGuest guest;

  @BeforeAll
  static void boot() throws IOException {
    layers = new TestLayers(folder);
    setup = GuestSetup.on(layers.first(), layers.first()).withNodes();
    guest = QemuGuest.boot(setup);
  }

  @AfterAll
  static void end() throws IOException {
    if (guest != null) {
      guest.close();
    }
  }

  private static RunningVm connect() throws IOException {
    return new QmpLink().connect(guest.monitor(0).toString());
  }

  private static Path[] files(RunningVm vm) throws IOException {
    return vm.disks().stream().map(VmDisk::file).toArray(Path[]::new);
  }

  @Test
  void aGuestGoesOnFromItsMemory() throws IOException {
    requireGoesOn("it's memory");
  }

  /// QEMU refuses to protect the memory where this is switched on, as it does on some hosts.
  @Test
  void withoutProtectionTheMemoryIsSavedFirst() throws IOException {
    setCapability("auto-converge", true);
    requireGoesOn("memory that was saved first");
    setCapability("auto-converge", false);
  }

  @Test
  void withLittleSpaceTheGuestIsPausedFirst() throws IOException {
    setCapability("auto-converge", true);
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(folder, 300 << 20)) {
      requireGoesOn(small.root().resolve("memory").toString());
    }
    setCapability("auto-converge", false);
  }

  @Test
  void aQemuThatHasNeverRunIsRefusedAndSurvives() throws IOException {
    try (QemuGuest fresh = QemuGuest.start(setup.withDisks(layers.first()).withArguments("-S"));
        RunningVm vm = new QmpLink().connect(fresh.monitor(0).toString())) {
      SwitchOrder order = new SwitchOrder(false, folder.resolve("memory of nothing"));
      assertThatThrownBy(() -> vm.switchTo(layers.over(vm), order))
          .hasMessageContaining("never started");
      assertThat(vm.state()).isNotEqualTo(VmState.OFF);
    }
  }

  private static void setCapability(String name, boolean state) throws IOException {
    try (Monitor monitor = Monitor.connect(guest.monitor(0), Patience.USUAL)) {
      monitor.ask(
          "migrate-set-capabilities",
          "capabilities",
          List.of(Json.object("capability", name, "state", state)));
    }
  }

  /// A second VM starts from the memory and on overlays of the state, beside the first one.
  private static void requireGoesOn(String memoryName) throws IOException {
    guest.awaitProgress();
    Path memory = folder.resolve(memoryName);
    Path[] state;
    SavedMemory saved;
    try (RunningVm vm = connect()) {
      state = files(vm);
      saved = new SavedMemory(memory, vm.program(), vm.definition());
      SwitchOutcome outcome = vm.switchTo(layers.over(vm), new SwitchOrder(false, memory));
      assertThat(outcome.troubles()).isEmpty();
      assertThat(outcome.memory()).isTrue();
    }
    guest.awaitProgress();
    requireMended();

    long last = GuestNumbers.requireWhole(folder, state);
    Path[] over = new Path[state.length];
    for (int i = 0; i < state.length; i++) {
      over[i] = layers.over(new VmDisk("", state[i], true), state[i]).file();
    }
    GuestSetup from = setup.withDisks(over).withArguments("-incoming", "defer");
    try (QemuGuest again = QemuGuest.start(from)) {
      try (RunningVm vm = new QmpLink().connect(again.monitor(0).toString())) {
        assertThat(vm.state()).isEqualTo(VmState.WAITING);
        vm.loadMemory(saved);
        assertThat(vm.state()).isEqualTo(VmState.RUNNING);
      }
      assertThat(again.awaitProgress()).isBetween(last, last + 1000);
      again.awaitProgress();
    }
    // A number that the guest had seen written and the disks had not would be missing now.
    assertThat(GuestNumbers.requireWhole(folder, over)).isGreaterThan(last);
  }

  /// Nothing of ours is left in the VM but its layers.
  private static void requireMended() throws IOException {
    try (Monitor monitor = Monitor.connect(guest.monitor(0), Patience.USUAL)) {
      assertThat(monitor.isRunning()).isTrue();
      BlockNodes nodes = BlockNodes.of(monitor);
      assertThat(Mark.values()).noneMatch(mark -> mark.in(nodes).isPresent());
      for (Answer capability : monitor.ask("query-migrate-capabilities").parts("return")) {
        if (capability.text("capability").equals("background-snapshot")) {
          assertThat(capability.flag("state")).isFalse();
        }
      }
      assertThat(monitor.ask("query-migrate-parameters").part("return").number("max-bandwidth"))
          .isEqualTo(128 << 20);
    }
  }

  @Test
  void memoryThatCannotBeWrittenIsRefusedBeforeAnythingHappens() throws IOException {
    try (RunningVm vm = connect()) {
      Path[] state = files(vm);
      Path memory = folder.resolve("none/memory");
      assertThatThrownBy(() -> vm.switchTo(layers.over(vm), new SwitchOrder(false, memory)))
          .isInstanceOf(VmException.class)
          .hasMessageFindingMatch("No such file|Broken pipe");
      assertThat(files(vm)).isEqualTo(state);
    }
    guest.awaitProgress();
    requireMended();
  }

  @Test
  void memoryThatFindsNoRoomIsDeletedAndTheDisksHaveSwitched() throws IOException {
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(folder, 40 << 20);
        RunningVm vm = connect()) {
      Path memory = small.root().resolve("memory");
      Path[] state = files(vm);
      SwitchOrder order = new SwitchOrder(false, memory);
      if (!vm.program().matches("QEMU \\d\\d.*")) {
        // Older ones save the memory first.
        assertThatThrownBy(() -> vm.switchTo(layers.over(vm), order))
            .isInstanceOf(VmException.class);
        assertThat(files(vm)).isEqualTo(state);
        return;
      }
      SwitchOutcome outcome = vm.switchTo(layers.over(vm), order);
      assertThat(outcome.memory()).isFalse();
      assertThat(outcome.troubles())
          .singleElement()
          .asString()
          .containsIgnoringCase("no space left");
      assertThat(memory).doesNotExist();
      GuestNumbers.requireWhole(folder, state);
    }
    guest.awaitProgress();
    requireMended();
  }

  /// `-Dvarve.iterations` is for long campaigns.
  @SeededTest(3)
  void aKilledClientLeavesTheVmRunningOnceItIsMended(Seed seed) throws IOException {
    Path[] state;
    List<NewLayer> next;
    try (RunningVm vm = connect()) {
      state = files(vm);
      next = layers.over(vm);
    }
    Path memory = folder.resolve("memory of a killed client");
    int orders = seed.random().nextInt(1, 40);
    try (Scissors scissors = new Scissors(folder, guest, orders);
        RunningVm vm = new QmpLink().connect(scissors.monitor().toString())) {
      vm.switchTo(next, new SwitchOrder(false, memory));
    } catch (VmException _) {
      // Only the VM can tell.
    }
    try (RunningVm vm = connect()) {
      vm.recover(List.of(), false);
      if (Arrays.equals(files(vm), state)) {
        vm.recover(next, false);
      } else {
        GuestNumbers.requireWhole(folder, state);
      }
    }
    guest.awaitProgress();
    requireMended();
    Files.deleteIfExists(memory);
  }

  /// At once, or when a verb that means the VM comes.
  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void aGuestIsResetToAnEarlierState(boolean atOnce) throws IOException {
    assumeTrue(atOnce || Effort.isExhaustive(), "one more boot");
    guest.awaitProgress();
    try (RunningVm vm = connect()) {
      Path[] state = files(vm);
      vm.switchTo(layers.over(vm), SwitchOrder.PLAIN);
      guest.awaitProgress();
      List<NewLayer> next = new ArrayList<>();
      for (int i = 0; i < state.length; i++) {
        next.add(layers.over(vm.disks().get(i), state[i]));
      }
      long last = GuestNumbers.requireWhole(folder, state);
      guest.forgetLines();
      if (atOnce) {
        vm.restartOn(next);
      } else {
        vm.standOn(next);
        assertThat(vm.state()).isEqualTo(VmState.PAUSED);
        vm.recover(List.of(), false);
      }
      assertThat(files(vm)).containsExactly(next.stream().map(NewLayer::file).toArray(Path[]::new));
      // The second disk may lack the last one.
      assertThat(Long.parseLong(guest.awaitLine("writing after "))).isBetween(last - 1, last);
      assertThat(vm.state()).isEqualTo(VmState.RUNNING);
    }
    guest.awaitProgress();
  }

  @Test
  void aGuestWithoutAgentIsNotFrozen() throws IOException {
    try (RunningVm vm = connect()) {
      Path[] state = files(vm);
      assertThatThrownBy(() -> vm.switchTo(layers.over(vm), new SwitchOrder(true, null)))
          .hasMessageContaining("no port for a guest agent");
      assertThat(files(vm)).isEqualTo(state);
    }
  }
}
