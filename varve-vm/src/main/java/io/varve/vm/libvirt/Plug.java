// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.GivenDisk;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.image.words.ShellWord;
import java.time.Duration;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Hot-plugs and unplugs a served disk.
record Plug(Domain domain, GivenDisk given) {
  /// libvirt itself waits for 5 seconds. A guest under load takes longer.
  private static final Duration LONGEST = Duration.ofSeconds(20);

  private static final Duration STEP = Duration.ofMillis(200);

  /// Returns the device.
  String in() throws VmException, LibvirtException {
    Definition now = domain.now();
    Optional<DefinedDisk> there = now.known(given);
    if (there.isPresent()) {
      boolean served = there.get().comesFrom(given);
      if (served && there.get().isVhost() == given.isVhost()) {
        return there.get().device();
      }
      throw new VmException(
          "the VM has %s as %s, which cannot be replaced while it runs"
              .formatted(
                  served ? "the disk over the other protocol" : "the disk's file open",
                  there.get().device()),
          "Shut the VM down and start it again.");
    }
    if (given.isVhost() && !new SharedMemory(now.root()).isEnabled()) {
      throw new VmException(
          "the VM was started without shared memory, which a vhost-user disk needs",
          "Shut the VM down and start it again.");
    }
    Definition stored = domain.calls().persistent() ? new StoredDefinition(domain).read() : now;
    DefinedDisk disk = stored.diskFor(given, now);
    if (!disk.comesFrom(given)) {
      disk.takeFrom(given);
    }
    try {
      domain.calls().attach(disk.withoutAddress());
    } catch (LibvirtException e) {
      throw new VmException("libvirt refused: " + e.getMessage(), cure(e), e);
    }
    return disk.device();
  }

  private static String cure(LibvirtException e) {
    String why = String.valueOf(e.getMessage());
    return why.contains("Permission denied")
        ? "Restart varve serve with --group and the group that QEMU runs as."
        : "Shut the VM down and start it again.";
  }

  /// Returns the device; null if the guest does not have it from the server.
  @Nullable String out() throws VmException, LibvirtException {
    Definition now = domain.now();
    Optional<DefinedDisk> there = now.known(given);
    if (there.isEmpty()) {
      return null;
    }
    if (!there.get().comesFrom(given)) {
      throw new VmException(
          "'%s' has the disk's file open as %s, not the server's export"
              .formatted(domain.name(), there.get().device()),
          "Shut the VM down and retry.");
    }
    String device = there.get().device();
    requirePossible(now, device);
    LibvirtException refusal = null;
    try {
      domain.calls().detach(there.get().withoutAddress());
    } catch (LibvirtException e) {
      refusal = e;
    }
    for (Duration left = LONGEST; has(device); left = left.minus(STEP)) {
      if (refusal != null || left.isNegative()) {
        throw new VmException(
            "the guest of '%s' did not release %s%s"
                .formatted(
                    domain.name(), device, refusal == null ? "" : ": " + refusal.getMessage()),
            "A guest that is booting or hung does not respond. Retry later, or shut it down.",
            refusal);
      }
      pause();
    }
    return device;
  }

  private void requirePossible(Definition now, String device) throws VmException, LibvirtException {
    if (domain.state() == VmState.PAUSED) {
      throw new VmException(
          "'%s' is paused, so its guest cannot release %s".formatted(domain.name(), device),
          "Resume it and retry: virsh resume " + ShellWord.of(domain.name()));
    }
    Optional<DefinedDisk> first = now.disks().stream().filter(DefinedDisk::writable).findFirst();
    if (first.filter(disk -> disk.device().equals(device)).isPresent()) {
      throw new VmException(
          "%s is the first disk of '%s', and may be its system disk"
              .formatted(device, domain.name()),
          "Shut the VM down and retry.");
    }
  }

  private boolean has(String device) throws LibvirtException {
    return domain.state() != VmState.OFF && domain.now().disk(device).isPresent();
  }

  private static void pause() throws VmException {
    try {
      Thread.sleep(STEP);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new VmException("interrupted while waiting for the guest to release a disk", "", e);
    }
  }
}
