// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.service;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.Parts;
import io.varve.engine.internal.pool.Waits;
import io.varve.engine.internal.vm.Runner;
import io.varve.engine.internal.vm.Runners;
import io.varve.engine.internal.vm.VmBook;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/// Makes a VM known, under one name alone: a verb on it under another would count as one on another
/// VM.
final class NewVm {
  /// A QEMU that was just started has its monitor after that time.
  private static final Duration START = Duration.ofSeconds(2);

  private static final Duration STEP = Duration.ofMillis(50);

  private final Parts parts;

  NewVm(Parts parts) {
    this.parts = parts;
  }

  void add(VmBook.Entry vm) throws IOException {
    VmBook book = parts.runners().book();
    boolean expected = book.isExpected(vm.name());
    if (expected || book.find(vm.name()).map(VmBook.Entry::isDamaged).orElse(true)) {
      requireOther(vm, disks(vm));
    }
    if (expected) {
      book.move(vm);
    } else {
      book.add(vm);
    }
  }

  /// What it writes to while it runs; none where it does not answer.
  private List<VmDisk> disks(VmBook.Entry vm) throws IOException {
    for (long left = START.dividedBy(STEP); ; left--) {
      try (Runner runner = Runners.connect(vm)) {
        return running(runner);
      } catch (VmGoneException _) {
        if (left == 0) {
          return List.of();
        }
      } catch (VmException _) {
        return List.of();
      }
      Waits.pause(parts.context().config(), STEP);
    }
  }

  private static List<VmDisk> running(Runner runner) throws VmException {
    List<VmDisk> disks = new ArrayList<>();
    if (runner.vm().state() != VmState.OFF) {
      runner.vm().disks().stream().filter(VmDisk::writable).forEach(disks::add);
    }
    return disks;
  }

  /// Two VMs never write to one file at a time: a VM that has a disk of this one is this one.
  private void requireOther(VmBook.Entry vm, List<VmDisk> disks) throws IOException {
    for (VmBook.Entry known : parts.runners().book().all()) {
      if (!known.name().equals(vm.name())
          && (known.address().equals(vm.address()) || hasAny(known, disks))) {
        throw new AlreadyExistsException(
            ProblemCode.VM_EXISTS,
            "VM '%s' is known already, as '%s'".formatted(vm.name(), known.name()),
            "Use that name, or forget it first: varve vm remove " + known.name() + ".");
      }
    }
  }

  private static boolean hasAny(VmBook.Entry known, List<VmDisk> disks) {
    if (disks.isEmpty()) {
      return false;
    }
    try (Runner runner = Runners.connect(known)) {
      for (VmDisk disk : disks) {
        if (runner.vm().state() != VmState.OFF && Runners.disk(runner, disk.file()).isPresent()) {
          return true;
        }
      }
    } catch (IOException | RuntimeException _) {
      // It does not run, or does not tell.
    }
    return false;
  }
}
