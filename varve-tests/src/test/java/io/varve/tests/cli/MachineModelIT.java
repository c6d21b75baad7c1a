// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.Effort;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.Seed;
import io.varve.testkit.Shards;
import io.varve.tests.cli.ManagedDomain.State;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.random.RandomGenerator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Snapshots and reverts of two VMs, between the changes that people make in virt-manager. The
/// model knows only the commands, and libvirt and QEMU judge the result.
@Tag("libvirt")
@Shards(2)
class MachineModelIT {
  private static final Pattern UNDO = Pattern.compile("to undo[^\n]*: varve (.*)");

  /// The fix for the UEFI variables that libvirt 9.0 leaves behind when it renames a domain.
  private static final Pattern MOVE_VARIABLES =
      Pattern.compile("former file there: mv (\\S+) (\\S+)");

  private enum Change {
    RENAME,
    RENAME_IN_VARVE,
    SWAP_NAMES,
    REINSTALL,
    ADD_DISK,
    DETACH_DISK,
    REORDER_DISKS,
    SET_MEMORY,
    SWITCH_FIRMWARE
  }

  private static final class Machine {
    final ManagedDomain domain;
    final Map<String, State> snapshots = new LinkedHashMap<>();
    State expected;

    Machine(ManagedDomain domain) throws IOException {
      this.domain = domain;
      this.expected = domain.state();
    }
  }

  private final List<Machine> machines = new ArrayList<>();
  private final List<String> history = new ArrayList<>();
  private LibvirtDaemon daemon;
  private LibvirtBed bed;
  private RandomGenerator random;
  private int counter;

  /// Each life makes every change once, in a random order.
  @ParameterizedTest
  @ValueSource(ints = {0, 1})
  void aRevertRestoresTheWholeMachineAndNoOther(int life) throws IOException {
    Seed seed = Seed.forTest(getClass().getName() + Effort.variation());
    System.out.println(seed);
    random = seed.random(life);
    List<Change> changes = new ArrayList<>(List.of(Change.values()));
    Collections.shuffle(changes, random);
    try (LibvirtDaemon started = LibvirtDaemon.start();
        LibvirtBed opened = new LibvirtBed(started)) {
      daemon = started;
      bed = opened;
      for (String name : List.of("web", "db")) {
        machines.add(install(name));
      }
      for (Change change : changes) {
        round(change);
      }
    } catch (AssertionError | IOException e) {
      throw new AssertionError(seed + ", after\n  " + String.join("\n  ", history), e);
    }
  }

  private void round(Change change) throws IOException {
    int index = random.nextInt(machines.size());
    history.add(change + " " + machines.get(index).domain.name());
    apply(change, index);
    Machine machine = machines.get(index);
    machine.expected = machine.domain.state();
    if (random.nextBoolean()) {
      snapshot(machine);
    }
    revert(machine, pick(List.copyOf(machine.snapshots.keySet())));
  }

  private Machine install(String name) throws IOException {
    Machine machine = new Machine(ManagedDomain.install(daemon, bed, name));
    machine.domain.start();
    snapshot(machine);
    return machine;
  }

  private void apply(Change change, int index) throws IOException {
    ManagedDomain domain = machines.get(index).domain;
    List<String> devices = List.copyOf(domain.files().keySet());
    switch (change) {
      case RENAME -> domain.rename("vm" + ++counter);
      case RENAME_IN_VARVE -> {
        domain.stop();
        String name = "vm" + ++counter;
        varve("vm rename " + domain.name() + " " + name);
        assertThat(domain.name()).isEqualTo(name);
        verify();
      }
      case SWAP_NAMES -> {
        ManagedDomain other = machines.get(1 - index).domain;
        String first = domain.name();
        String second = other.name();
        domain.rename("swapping");
        other.rename(first);
        domain.rename(second);
      }
      case REINSTALL -> {
        String name = domain.name();
        domain.delete();
        machines.remove(index);
        machines.add(index, install(name));
      }
      case ADD_DISK ->
          domain.addDisk(
              Stream.of("vda", "vdb", "vdc", "vdd")
                  .filter(device -> !devices.contains(device))
                  .findFirst()
                  .orElseThrow());
      case DETACH_DISK -> domain.detachDisk(pick(devices));
      case REORDER_DISKS -> domain.swapDisks(devices.getFirst(), devices.getLast());
      case SET_MEMORY -> domain.setMemory(64);
      case SWITCH_FIRMWARE -> domain.switchFirmware();
    }
  }

  /// Starts or stops the VM at random, and gives each disk new content.
  private void use(Machine machine) throws IOException {
    if (random.nextBoolean()) {
      machine.domain.start();
    } else {
      machine.domain.stop();
    }
    history.add(machine.domain.name() + (machine.domain.isActive() ? " runs" : " is off"));
    for (String device : machine.domain.files().keySet()) {
      machine.domain.write(device, ++counter);
    }
    machine.expected = machine.domain.state();
  }

  private void snapshot(Machine machine) throws IOException {
    use(machine);
    String name = "s" + ++counter;
    String daemonOfNewVm = machine.snapshots.isEmpty() ? daemon.uri() + "#" : "";
    String line =
        "vm snapshot %s%s@%s --adopt".formatted(daemonOfNewVm, machine.domain.name(), name);
    history.add("varve " + line);
    Cli.Result result = bed.cli.run(line.split(" "));
    Matcher move = MOVE_VARIABLES.matcher(result.err());
    if (move.find()) {
      Files.move(Path.of(move.group(1)), Path.of(move.group(2)));
      varve(line);
    } else {
      assertThat(result.code()).as(result.err()).isZero();
    }
    machine.snapshots.put(name, machine.expected);
    verify();
  }

  private void revert(Machine machine, String snapshot) throws IOException {
    use(machine);
    State before = machine.expected;
    boolean active = machine.domain.isActive();
    String output =
        varve(
            "vm revert %s@%s --yes%s"
                .formatted(machine.domain.name(), snapshot, active ? " --restart" : ""));
    machine.expected = machine.snapshots.get(snapshot);
    verify();
    assertThat(machine.domain.isActive()).isEqualTo(active);

    Matcher undo = UNDO.matcher(output);
    assertThat(undo.find()).as(output).isTrue();
    varve(undo.group(1) + " --yes");
    machine.expected = before;
    verify();
  }

  private void verify() throws IOException {
    for (Machine machine : machines) {
      State actual = machine.domain.state();
      String name = machine.domain.name();
      assertThat(actual.disks()).as(name).isEqualTo(machine.expected.disks());
      assertThat(actual.definition()).as(name).isEqualTo(machine.expected.definition());
    }
  }

  private String varve(String line) {
    history.add("varve " + line);
    return bed.cli.ok(line.split(" ")).out();
  }

  private <T> T pick(List<T> choices) {
    return choices.get(random.nextInt(choices.size()));
  }
}
