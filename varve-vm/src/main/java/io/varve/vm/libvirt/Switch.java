// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.Freeze;
import io.varve.engine.vm.GuestPhase;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmState;
import io.varve.ffi.libvirt.LibvirtDomain;
import io.varve.ffi.libvirt.LibvirtException;
import io.varve.vm.MemoryBudget;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/// Switches a running domain to new layers with an external snapshot.
///
/// libvirt completes the switch and thaws the guest even if Varve is killed meanwhile. It does not
/// report how long it has paused the guest, so the outcome has only the pause of a [MemorySave].
record Switch(Domain domain, List<NewLayer> layers, SwitchOrder order) {
  private static final int FLAGS =
      LibvirtDomain.SNAPSHOT_NO_METADATA
          | LibvirtDomain.SNAPSHOT_REUSE_EXT
          | LibvirtDomain.SNAPSHOT_ATOMIC;

  SwitchOutcome run() throws VmException, LibvirtException {
    VmState before = domain.state();
    requirePossible(before);
    Definition running = domain.now();
    if (order.memory() != null && before != VmState.RUNNING) {
      requireNoVhostDisk(running);
    }
    for (NewLayer layer : layers) {
      requireUnused(running, layer);
      requireSwitchable(running, layer.disk().device());
    }
    StoredDefinition stored = new StoredDefinition(domain);
    Definition settings = domain.calls().persistent() ? stored.read() : null;
    if (order.memory() != null && settings != null) {
      CloneRestore.requireOwnCards(running, settings);
    }
    List<String> troubles = new ArrayList<>();
    int frozen = order.quiesce() ? domain.calls().fileSystems() : 0;
    SwitchOrder.Step whilePaused = order.whilePaused();
    Duration pause = Duration.ZERO;
    try {
      String request = SnapshotXml.of(running, layers, order.memory(), whilePaused != null);
      Path file = order.memory();
      if (file == null) {
        domain.calls().snapshot(request, flags());
      } else {
        MemorySave save =
            new MemorySave(domain, new MemoryBudget(file, running.memoryBytes(), order.reserve()));
        save.run(request, flags(), whilePaused != null);
        pause = save.pause();
        troubles.addAll(save.troubles());
      }
    } catch (LibvirtException e) {
      if (whilePaused != null) {
        // The instant is lost for the other writer, whatever libvirt has done.
        resumeAfter(before, e);
        requireSwitched(running, e);
        throw new NoAnswerException("libvirt's snapshot failed: " + e.getMessage(), e);
      }
      requireSwitched(running, e);
      troubles.add(resumeAfter(before, e));
      if (order.quiesce()) {
        // Only the thaw follows the switch, and Windows fails it if the freeze has lapsed.
        frozen = 0;
        troubles.add(Freeze.LAPSED);
      }
    }
    if (whilePaused != null) {
      runPaused(whilePaused, before);
    }
    try {
      if (!layers.isEmpty()) {
        stored.follow(layers, running, settings);
      }
    } catch (LibvirtException e) {
      troubles.add(
          ("The stored definition of '%s' could not be updated: %s. Before its next start, run:"
                  + " varve doctor %s --fix")
              .formatted(domain.name(), e.getMessage(), layers.getFirst().pool()));
    }
    // libvirt deletes the memory file if an error follows the switch.
    boolean memory = order.memory() != null && Files.exists(order.memory());
    return new SwitchOutcome(frozen, memory, pause, troubles);
  }

  private void runPaused(SwitchOrder.Step step, VmState before)
      throws VmException, LibvirtException {
    try {
      if (domain.state() != VmState.PAUSED) {
        throw new NoAnswerException(
            "'" + domain.name() + "' was resumed or stopped during its snapshot", null);
      }
      step.run();
    } finally {
      if (before == VmState.RUNNING && domain.state() == VmState.PAUSED) {
        domain.calls().resume();
      }
    }
  }

  private int flags() {
    int kind = order.memory() == null ? LibvirtDomain.SNAPSHOT_DISK_ONLY : 0;
    return FLAGS | kind | (order.quiesce() ? LibvirtDomain.SNAPSHOT_QUIESCE : 0);
  }

  private void requirePossible(VmState state) throws VmException, LibvirtException {
    if (state == VmState.OFF) {
      throw new VmException("'" + domain.name() + "' is not running", "Retry the command.");
    }
    // libvirt would wait for the migration, and then take the snapshot of a domain that is off.
    if (DomainMigration.phase(domain) == GuestPhase.MIGRATING) {
      throw new VmException(
          "'" + domain.name() + "' is migrating to another host",
          "Try again when the migration has finished. After virsh restore --paused, resume it.");
    }
    if (order.quiesce()) {
      requireRunning(domain, state);
    }
    if (order.quiesce() && order.memory() != null) {
      throw new VmException(
          "libvirt cannot save the memory of a frozen guest", "Use either --memory or --quiesce.");
    }
  }

  static void requireRunning(Domain domain, VmState state) throws VmException {
    if (state != VmState.RUNNING) {
      // The agent would freeze the guest after it resumes, and nothing would thaw it.
      throw new VmException(
          "'" + domain.name() + "' is paused: its guest cannot freeze its file systems",
          "Resume it, or omit --quiesce.");
    }
  }

  /// After a reconnect, QEMU starts a vhost-user disk even if the guest is paused, and then saves
  /// an outdated ring position that it cannot load.
  private void requireNoVhostDisk(Definition running) throws VmException {
    if (running.disks().stream().anyMatch(DefinedDisk::isVhost)) {
      throw new VmException(
          "'%s' is paused and has a vhost-user disk, so its memory cannot be saved reliably"
              .formatted(domain.name()),
          "Resume it, or omit --memory.");
    }
  }

  /// A layer that is passed to libvirt twice becomes its own backing file.
  private void requireUnused(Definition running, NewLayer layer) throws VmException {
    String device = layer.disk().device();
    if (running.disks().stream().anyMatch(disk -> disk.chain().contains(layer.file()))) {
      throw new VmException("'" + domain.name() + "' has " + layer.file() + " open already", "");
    }
    Optional<Path> file = running.disk(device).flatMap(DefinedDisk::file);
    if (!file.equals(Optional.of(layer.disk().file()))) {
      throw new VmException(
          "disk %s of '%s': expected %s, found %s"
              .formatted(
                  device,
                  domain.name(),
                  layer.disk().file(),
                  file.map(Path::toString).orElse("none")),
          "Another program has changed the disk. Retry the command.");
    }
  }

  private void requireSwitchable(Definition running, String device) throws VmException {
    Optional<String> obstacle =
        running.disk(device).flatMap(disk -> new BlockGraph(running, disk).snapshotObstacle());
    if (obstacle.isPresent()) {
      throw new VmException(
          "disk %s of '%s' %s, so it cannot get a new layer while it runs"
              .formatted(device, domain.name(), obstacle.get()),
          "Shut the VM down first, and change that setting with virsh edit.");
    }
  }

  /// libvirt also returns an error if it switched all disks and a later step failed.
  private void requireSwitched(Definition running, LibvirtException e) throws VmException {
    Definition now;
    try {
      if (domain.state() == VmState.OFF) {
        throw new NoAnswerException("'" + domain.name() + "' stopped: " + e.getMessage(), e);
      }
      now = domain.now();
    } catch (LibvirtException second) {
      e.addSuppressed(second);
      throw new NoAnswerException("libvirt stopped responding: " + e.getMessage(), e);
    }
    for (NewLayer layer : layers) {
      Optional<Path> file = now.disk(layer.disk().device()).flatMap(DefinedDisk::file);
      if (!file.equals(Optional.of(layer.file()))) {
        throw new VmException(
            "libvirt did not switch '" + domain.name() + "': " + e.getMessage(),
            new FileGuard(running).cure(e, layers),
            e);
      }
    }
  }

  /// Resumes and thaws the guest, and returns the warning for the user.
  private String resumeAfter(VmState before, LibvirtException e) {
    try {
      if (before == VmState.RUNNING && domain.state() == VmState.PAUSED) {
        domain.calls().resume();
      }
      if (order.quiesce()) {
        domain.calls().thaw();
      }
      return "libvirt reported an error after the snapshot: " + e.getMessage() + ".";
    } catch (LibvirtException again) {
      return "libvirt reported an error after the snapshot (%s), and the guest could not be resumed: %s. Use virsh resume and virsh domfsthaw."
          .formatted(e.getMessage(), again.getMessage());
    }
  }
}
