// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.file.Presence;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.VmView;
import io.varve.image.words.ShellWord;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Compares the metadata with the hypervisors, servers and files of this host. It takes no lock,
/// reads no guest data and changes nothing. What a running operation explains is left out.
public interface Inspection {
  /// @param cure the manual fix; may be empty
  /// @param target see each kind
  record VmFault(String vm, VmFault.Kind kind, String problem, String cure, String target) {
    public static final String FORMER = "former";
    public static final String APPLICABLE = "applicable";

    public enum Kind {
      /// The target is the hypervisor's address.
      HYPERVISOR_UNREACHABLE,
      NO_DEFINITION,
      /// libvirt has a snapshot of its disks. The target lists what an intake would lose.
      FOREIGN_SNAPSHOT,
      /// Another program's overlay has no record, or is in use.
      FOREIGN_OVERLAY,
      /// A device has another image than its disk. The target is [#FORMER] for one that it had
      /// before.
      DISPLACED,
      /// Its chain was changed. There is a cure if an intake cannot follow that. The target is the
      /// frozen layer that it writes to, if any.
      CHAIN_CHANGED,
      /// A libvirt storage pool contains layers. The cure is a command, and the target the pool.
      STORAGE_POOL,
      /// The doctor can repair it. The target is the pool.
      OUTDATED_DEFINITION,
      WRONG_DEFINITION,
      /// Its server does not export a disk, which is the target.
      NOT_ATTACHED,
      /// It runs with a disk that it would lack after a restart. The target is the device if the
      /// stored definition lacks that too, and otherwise empty.
      DEFINITIONS_DIFFER,
      /// A protected disk has left its definition. The target is the disk's address.
      DISK_DETACHED,

      /// A read-only drive names a missing file. The target is its device.
      MEDIUM_MISSING,

      /// The original image of a mirror is missing. The target is the mirror's current snapshot, or
      /// empty.
      IMAGE_LOST,
      FIRMWARE_LOST,
      /// The host lacks a network or a bridge that its definition names.
      NETWORK_MISSING,
      NETWORK_INACTIVE,
      /// A restore has withheld a function or a protection. The target is [#APPLICABLE] if trust
      /// would add any of the items.
      ITEMS_WITHHELD,
      /// The same, for items that the guest does not use.
      MINOR_ITEMS_WITHHELD,
      /// The target is the directory of the server's sockets.
      SERVER_DOWN,
      /// The hypervisor could start it with an outdated definition.
      START_HAZARD
    }
  }

  /// @param vms from [io.varve.engine.Vms#list]; the unreachable ones are not asked again
  List<VmFault> vms(List<VmView> vms);

  /// @param newestIntact when its newest snapshot without a missing file was taken; null if none
  /// @param removal the next command that gives up what depends on a missing file; null if none is
  ///   missing
  /// @param missing the files that it or its family lacks
  record DiskFault(
      String disk,
      DiskFault.Kind kind,
      String problem,
      @Nullable Instant newestIntact,
      @Nullable Removal removal,
      List<Path> missing) {
    public DiskFault(String disk, DiskFault.Kind kind, String problem) {
      this(disk, kind, problem, null, null, List.of());
    }

    public enum Kind {
      DAMAGED,
      /// The disk itself is complete.
      SNAPSHOT_LOST,
      NEEDS_RESCAN,
      INTERRUPTED,
      RESTORING
    }
  }

  /// One step in giving up what depends on a missing file.
  ///
  /// @param target the address of a snapshot or disk, or the name of a pool
  /// @param skipGrace the pool has a grace period, which would keep the file listed
  record Removal(Removal.Kind kind, String target, boolean skipGrace) {
    public enum Kind {
      REVERT,
      DELETE_SNAPSHOT,
      DELETE_DISK,
      COLLECT,
      RESCAN
    }

    public String command() {
      String word = ShellWord.of(target);
      String command =
          switch (kind) {
            case REVERT -> "varve snapshot revert " + word;
            case DELETE_SNAPSHOT -> "varve snapshot delete " + word;
            case DELETE_DISK -> "varve disk delete " + word + " --with-snapshots";
            case COLLECT -> "varve pool collect " + word + " --now";
            case RESCAN -> "varve pool rescan " + word;
          };
      return skipGrace ? command + " --grace none" : command;
    }
  }

  /// At most one fault for each disk.
  ///
  /// @param disks from [io.varve.engine.Disks#list] of that pool
  List<DiskFault> disks(String pool, List<DiskView> disks);

  /// Looks at a pool's directory, and writes nothing. One that does not respond counts as present.
  Presence presence(String pool);
}
