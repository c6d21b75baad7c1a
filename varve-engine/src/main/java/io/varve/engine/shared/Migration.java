// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.engine.DiskAddress;
import io.varve.engine.serve.ClientProcess;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A live migration in progress. The source owns its disks, in [DiskOwner.State#MOVING], until they
/// are handed over.
///
/// @param vm the registered VM; null for a client of the server that is not registered
/// @param process the QEMU on the target that started an [Mode#OBSERVED] migration by connecting
/// @param arrived the guest has written on the target or was found there, so the source's copy of
///   it must never write again
/// @param disks those that have not been handed over yet
public record Migration(
    UUID id,
    @Nullable String vm,
    Host source,
    Host target,
    Mode mode,
    @Nullable ClientProcess process,
    boolean arrived,
    List<Disk> disks) {

  /// Who moves the guest. The names are stored in pools.
  public enum Mode {
    /// The source's server, through libvirt.
    MANAGED,
    /// A user or platform, who also finishes or aborts the migration.
    PREPARED,
    /// Another program, without telling Varve. The source's server follows it.
    OBSERVED
  }

  /// @param served the source's server has the disk; otherwise QEMU opens its file
  /// @param intact false if the server's attachment has ended since the migration began, for
  ///   example in a reboot, so that acknowledged writes may be lost
  public record Disk(UUID pool, UUID id, DiskAddress address, boolean served, boolean intact) {}

  public Migration {
    disks = List.copyOf(disks);
  }

  public List<Disk> servedDisks() {
    return disks.stream().filter(Disk::served).toList();
  }

  /// The epoch of the attachment that the hand-over creates for the target. It proves to the target
  /// that the disk is unchanged since the guest's last write.
  public UUID targetEpoch(UUID disk) {
    return UUID.nameUUIDFromBytes((id + "/" + disk).getBytes(UTF_8));
  }

  /// For messages: the VM, or else the first disk.
  public String subject() {
    return vm == null ? "disk '" + disks.getFirst().address() + "'" : "VM '" + vm + "'";
  }

  /// The commands that end the migration, as the fix in an error message.
  public String howToEnd() {
    if (vm == null) {
      return "It ends when the guest writes on the target, or when its process there exits.";
    }
    String finish = "varve vm migrate " + vm + " --finish";
    return arrived
        ? "Complete the migration: " + finish
        : "If the guest runs on '%s', run '%s'. Otherwise: varve vm migrate %s --abort"
            .formatted(target.name(), finish, vm);
  }
}
