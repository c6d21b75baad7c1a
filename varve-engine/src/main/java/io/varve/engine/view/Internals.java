// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.ProgressListener;
import io.varve.engine.Varve;
import io.varve.engine.file.HangGuard;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.VmAdoptSpec;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.replica.Replicas;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.GuestHost;
import io.varve.engine.shared.Guests;
import io.varve.engine.shared.Migrations;
import io.varve.engine.shared.Owners;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.vm.VmRollbacks;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;

/// The one entry to the services that only Varve's own modules may use. The services of a view have
/// that view's listener and pools.
public interface Internals {
  /// @param engine from [Varve#open], or a view
  static Internals of(Varve engine) {
    return (Internals) engine;
  }

  /// A view with its own listener. It shares the engine's catalog, caches and open chains, is
  /// cheap, and closing it does nothing.
  ///
  /// @param progress receives the progress and warnings of calls on the view
  /// @param pools the names of the only pools that exist in the view; empty for all pools
  Varve view(ProgressListener progress, Set<String> pools);

  /// Like [#view], for one command. Its calls share what they have read about the host's VMs, so a
  /// list of VMs may be half a minute old. An operation always reads its own VM again. Called on
  /// such a view with no pools, it returns a view that shares the same cache.
  Varve forCommand(ProgressListener progress, Set<String> pools);

  /// The names of the pools that have a disk of this name. Opens no image.
  List<String> poolsWithDisk(String name);

  /// The names of the pools of a VM's recorded disks; empty for an unknown VM. Does not ask the VM.
  List<String> poolsOfVm(String name);

  /// Discards what this command has read about the host.
  void renewHostView();

  /// The names of all pools. Reads none of them.
  List<String> poolNames();

  /// The ids of all pools, by name. Reads none of them.
  Map<String, UUID> poolIds();

  /// Like [io.varve.engine.Pools#list], which opens every file of every pool to count its space.
  /// Here the allocated bytes are 0.
  List<PoolView> poolsWithoutSpace();

  /// Runs work in another thread, and abandons it if the file system of one of these pools begins
  /// to hang. The caller must hold no lock.
  ///
  /// @param pools selects them by name
  /// @throws io.varve.engine.StoreException if it was abandoned
  <T> T supervised(Predicate<String> pools, HangGuard.Body<T> work) throws IOException;

  // Disks and jobs

  Integrity integrity();

  OwnJobs ownJobs();

  Inspection inspection();

  // VMs

  VmDirectory vmDirectory();

  VmTrash vmTrash();

  CloneUpkeep cloneUpkeep();

  Hypervisors hypervisors();

  /// The dry run of an adoption into a pool that would be created in the directory `parent`.
  Relocation previewAdoption(VmAdoptSpec spec, Path parent);

  /// The directory of the pool that has this layer, unless the file is none or the home has that
  /// pool.
  Optional<Path> unknownPoolOf(Path file);

  /// A disk whose file is moved has no bytes to copy.
  Relocation release(ReleaseSpec spec, boolean dryRun);

  /// The free bytes on the file system of a directory, without the reserve.
  long usableSpace(Path folder);

  /// Refuses to write that much to the file system of a directory, unless it leaves the reserve.
  ///
  /// @param what its name in the message, such as `the copy`
  /// @throws io.varve.engine.StoreException if it does not fit
  void requireSpace(Path folder, String what, long bytes);

  VmRollbacks rollbacks();

  DiskRollbacks diskRollbacks();

  VmTemplates templates();

  VmGroups groups();

  VmSnapshotEdits snapshotEdits();

  VmIntakes intakes();

  Mirrors mirrors();

  // Protection

  VmSchedules vmSchedules();

  Replicas replicas();

  DirectVms directVms();

  Restores restores();

  LocalVms localVms();

  Verifications verifications();

  // The server and clusters

  DiskHost diskHost();

  GuestHost guestHost();

  SharedPools sharedPools();

  Owners owners();

  Migrations migrations();

  Guests migratingGuests();

  Takeovers takeovers();
}
