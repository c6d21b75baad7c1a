// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.protection.replication.TreeFetch;
import io.varve.engine.internal.protection.restore.live.RestoreOverlays;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.vm.mirror.OriginalSpace;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.vm.NewVm;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The disks that a [VmRestore] writes, and the order of its steps. Each step is idempotent.
sealed interface RestoreTarget permits NewDisks, ExistingDisks, OriginalImages {
  /// What a target is selected from.
  ///
  /// @param earlier the row of an interrupted attempt
  /// @param archive null unless the source is a repository
  record Attempt(
      RestoreDependencies dependencies,
      Restores.Spec spec,
      RestoreOverlays overlays,
      ReplicaReader reader,
      ReplicaInventory inventory,
      @Nullable RestoreRow earlier,
      Restores.@Nullable Archive archive) {
    Context context() {
      return dependencies.context();
    }

    void warn(String text) {
      context().config().progress().warning(text);
    }
  }

  /// The steps that all targets share. Lists are in the order of the disks.
  interface Steps {
    /// Null if only disks are restored, or if the snapshot has no libvirt definition.
    @Nullable StoredMachine machine();

    RestoreRow row();

    /// Stores the row with this stage.
    void advance(RestoreRow.Target stage);

    /// Copies the selected snapshots.
    ///
    /// @return the address of each copy, by its id at the source
    Map<UUID, DiskAddress> fetch() throws IOException;

    /// Reverts the disks to their copies, and returns their active layers.
    List<Path> revertAll() throws IOException;

    /// Returns the files that a live restore starts the guest on.
    List<Path> createOverlays() throws IOException;

    /// Defines the domain on these files.
    void define(List<Path> files) throws IOException;

    /// Takes the VM from wherever it is to the restored disks; see [VmRestore].
    void complete() throws IOException;

    void restoreAutostart() throws IOException;

    /// Reports the ranges of a snapshot that were replaced with zeros.
    void damaged(UUID snapshot, RangeSet ranges);
  }

  /// The selected snapshot, with the addresses that its disks have here.
  RestorePoint point();

  /// The stage of the row that is stored before the first step; null for none.
  RestoreRow.@Nullable Target firstStage();

  /// The address of the VM; null if its stored definition names it.
  @Nullable String address();

  /// True if the VM gets a stored definition.
  boolean definesDomain() throws IOException;

  /// Null unless the domain of a registered VM is defined again.
  default @Nullable LostDomain lostDomain() throws IOException {
    return null;
  }

  /// True if the VM exists, and all of its disks are restored.
  default boolean coversAllDisks() {
    return false;
  }

  /// True if the present domain decides about the disks that the snapshot lacks.
  default boolean suppliesOtherDisks() {
    return false;
  }

  /// True if the source is the VM's own pool, so that nothing is copied or taken over.
  default boolean isOwnSource() {
    return false;
  }

  /// False if no snapshot is stored in a pool, not even the selected one.
  default boolean copiesSnapshots() {
    return !isOwnSource();
  }

  /// The disks whose selected snapshots must fit into their pools.
  default List<Restores.Disk> storedDisks() {
    return point().disks();
  }

  /// Adjusts the definition that the VM gets.
  default NewVm definition(NewVm stored) {
    return stored;
  }

  /// The images outside the pools that are written. Call it after [#check].
  default List<Restores.Image> images() {
    return List.of();
  }

  /// The space for those images, by the device number of each file system.
  default Map<Long, OriginalSpace> imageSpace() {
    return Map.of();
  }

  /// Refuses what cannot succeed. Changes nothing.
  void check(Steps steps) throws IOException;

  TreeFetch tree(ReplicaReader source) throws IOException;

  /// See [Steps#fetch].
  default Map<UUID, DiskAddress> fetch(RestoreFetch fetch, ReplicaReader source)
      throws IOException {
    return fetch.selected();
  }

  /// Reverts a disk to the copy of its snapshot, and returns its new active layer.
  Path revert(DiskAddress snapshot) throws IOException;

  /// Puts the VM into the selected state.
  void write(Steps steps) throws IOException;

  /// Called once the row marks the VM as complete, before it is started.
  default void finish(RestoreRow row) throws IOException {}

  /// Records the VM, whose domain names the restored disks now.
  void register(String address) throws IOException;

  /// Undoes the error policy of a live restore; false if the stored definition must supply it.
  default boolean resetErrorPolicy() throws IOException {
    return false;
  }
}
