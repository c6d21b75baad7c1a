// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.recovery;

import io.varve.engine.DiskAddress;
import io.varve.engine.VarveException;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.replica.LiveState;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.SnapshotContent;
import io.varve.engine.view.DiskPlacement;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Restores VMs from replicas. Thread-safe; throws [io.varve.engine.VarveException].
public interface Restores {
  /// Selects what is restored besides the disks.
  enum Mode {
    DISKS_ONLY,
    /// The VM is defined, and stays off.
    DEFINE,
    /// The VM is started once its disks are complete.
    START,
    /// The VM is started at once, and reads from the replica until its disks are complete.
    LIVE
  }

  /// Selects the disks that a restore writes.
  enum Target {
    NEW_DISKS,
    /// The disks of the registered VM, matched by device; see [#placeOf].
    EXISTING_DISKS,
    /// Existing disks, matched by the snapshots that they share with the source. The VM gets the
    /// source's definition. It is neither live nor under another name, and never [Pending].
    FAILBACK,
    /// The images of a VM whose disks are left in place, and its mirror.
    ORIGINAL_IMAGES
  }

  /// @param source the replicas' pool, as [Transport] reaches it
  /// @param vm the VM's name at the source
  /// @param snapshot null for the one that the VM was on at its last replication
  /// @param name the VM's name here
  /// @param libvirt the daemon's URI; null for the system's
  /// @param trusted see [io.varve.engine.vm.NewVm#trusted]
  /// @param vmId chooses among the VMs of that name; null if there is only one
  /// @param exclude the devices of disks to restore the VM without
  /// @param keep the images that [Target#ORIGINAL_IMAGES] uses as they are. The caller has
  ///   established that they are the VM's
  /// @param allowDamage restore a damaged snapshot, with zeros in place of its damaged blocks
  /// @param networks the new names of the VM's networks and bridges, by their old ones
  /// @param sharedNetworks `networks` is for several VMs, so this one need not have them all
  /// @param planned in a dry run of several VMs, what precedes this one; its preview adds to it
  /// @param willStop in a preview: the caller powers the VM off before the restore
  /// @param keepAs begins the name of the saved state of original images; null for the default
  record Spec(
      String source,
      String vm,
      @Nullable String snapshot,
      String pool,
      String name,
      @Nullable String libvirt,
      boolean trusted,
      Mode mode,
      @Nullable UUID vmId,
      List<String> exclude,
      List<Path> keep,
      boolean allowDamage,
      Target target,
      Map<String, String> networks,
      boolean sharedNetworks,
      @Nullable PlannedRestores planned,
      boolean willStop,
      @Nullable String keepAs) {
    /// Starts a request that restores the latest snapshot into new disks, and defines the VM.
    public static Builder of(String source, String vm, String pool) {
      return new Builder(
          new Spec(
              source,
              vm,
              null,
              pool,
              vm,
              null,
              false,
              Mode.DEFINE,
              null,
              List.of(),
              List.of(),
              false,
              Target.NEW_DISKS,
              Map.of(),
              false,
              null,
              false,
              null));
    }

    public boolean replace() {
      return target == Target.EXISTING_DISKS;
    }

    public Builder toBuilder() {
      return new Builder(this);
    }

    /// Sets the fields of a request by their names.
    public static final class Builder {
      private String source;
      private final String vm;
      private @Nullable String snapshot;
      private String pool;
      private String name;
      private @Nullable String libvirt;
      private boolean trusted;
      private Mode mode;
      private @Nullable UUID vmId;
      private List<String> exclude;
      private List<Path> keep;
      private boolean allowDamage;
      private Target target;
      private Map<String, String> networks;
      private boolean sharedNetworks;
      private @Nullable PlannedRestores planned;
      private boolean willStop;
      private @Nullable String keepAs;

      private Builder(Spec from) {
        source = from.source;
        vm = from.vm;
        snapshot = from.snapshot;
        pool = from.pool;
        name = from.name;
        libvirt = from.libvirt;
        trusted = from.trusted;
        mode = from.mode;
        vmId = from.vmId;
        exclude = from.exclude;
        keep = from.keep;
        allowDamage = from.allowDamage;
        target = from.target;
        networks = from.networks;
        sharedNetworks = from.sharedNetworks;
        planned = from.planned;
        willStop = from.willStop;
        keepAs = from.keepAs;
      }

      public Builder source(String value) {
        source = value;
        return this;
      }

      public Builder snapshot(@Nullable String value) {
        snapshot = value;
        return this;
      }

      public Builder pool(String value) {
        pool = value;
        return this;
      }

      public Builder name(String value) {
        name = value;
        return this;
      }

      public Builder libvirt(@Nullable String value) {
        libvirt = value;
        return this;
      }

      public Builder trusted(boolean value) {
        trusted = value;
        return this;
      }

      public Builder mode(Mode value) {
        mode = value;
        return this;
      }

      public Builder vmId(@Nullable UUID value) {
        vmId = value;
        return this;
      }

      public Builder exclude(List<String> value) {
        exclude = value;
        return this;
      }

      public Builder keep(List<Path> value) {
        keep = value;
        return this;
      }

      public Builder allowDamage(boolean value) {
        allowDamage = value;
        return this;
      }

      public Builder target(Target value) {
        target = value;
        return this;
      }

      public Builder networks(Map<String, String> value) {
        networks = value;
        return this;
      }

      public Builder planned(@Nullable PlannedRestores value) {
        planned = value;
        return this;
      }

      public Builder sharedNetworks(boolean value) {
        sharedNetworks = value;
        return this;
      }

      public Builder willStop(boolean value) {
        willStop = value;
        return this;
      }

      public Builder keepAs(@Nullable String value) {
        keepAs = value;
        return this;
      }

      public Spec build() {
        return new Spec(
            source,
            vm,
            snapshot,
            pool,
            name,
            libvirt,
            trusted,
            mode,
            vmId,
            exclude,
            keep,
            allowDamage,
            target,
            networks,
            sharedNetworks,
            planned,
            willStop,
            keepAs);
      }
    }
  }

  /// One disk of the snapshot.
  ///
  /// @param device empty if the replica does not record it
  /// @param replica its name at the source
  /// @param snapshot its id at the source
  /// @param name of the restored disk
  /// @param pool of the restored disk; null for that of the restore
  record Disk(
      String device, String replica, UUID snapshot, long size, String name, @Nullable String pool) {
    public Disk(String device, String replica, UUID snapshot, long size, String name) {
      this(device, replica, snapshot, size, name, null);
    }

    public DiskAddress address(Spec spec) {
      return DiskAddress.disk(pool == null ? spec.pool() : pool, name);
    }
  }

  /// Where a disk is written by [Target#ORIGINAL_IMAGES].
  record Image(String device, Path path, String format, Action action) {
    /// What happens at the path.
    public enum Action {
      /// The image is saved, and the blocks that differ are written.
      OVERWRITE,
      CREATE,
      /// The image is damaged. A file is renamed and created again; a blank device is formatted.
      REPLACE,
      /// The image has the snapshot's contents already, or is in [Spec#keep].
      KEEP
    }
  }

  /// @param snapshots the names of all snapshots that are restored with it
  /// @param address of the VM; null if only disks are restored
  /// @param files the names of its saved files, such as `uefi-vars`
  /// @param changes how its definition differs from the stored one
  /// @param lost the snapshots and files that are left out because they are damaged
  /// @param damaged the ranges that were replaced with zeros, by [Disk#snapshot]
  record Plan(
      String snapshot,
      Instant taken,
      List<Disk> disks,
      List<String> snapshots,
      @Nullable String address,
      List<String> files,
      List<VmCloneChange> changes,
      List<String> lost,
      Map<UUID, List<SnapshotContent.Extent>> damaged,
      List<Image> images) {}

  /// The connections of one restore.
  interface Transport {
    ReplicaReader connect() throws IOException;

    /// Serves snapshots read-only over NBD, under their device names. A read waits while the source
    /// is unreachable.
    ///
    /// @param reader to use until it fails; the caller closes it
    Closeable export(Path socket, ReplicaReader reader, List<Disk> disks) throws IOException;

    /// Called when the VM of a live restore can run.
    void serving(Plan plan);

    /// Null unless the source is a repository.
    default @Nullable Archive archive() {
      return null;
    }
  }

  /// The repository that a backup is restored from.
  interface Archive {
    /// Begins the name of a state that a restore has saved.
    String SAVED_STATE = "before-restore";

    /// As a destination, such as `repo::usb`.
    String label();

    /// How the VM of these [ReplicaReader#settings] is registered if it is restored in place.
    DiskPlacement placement(@Nullable String settings);

    /// A name with this prefix that no backup of a VM has.
    String freeName(String vm, String prefix) throws IOException;

    /// Stores the state from before a restore. It is no part of the VM's history: it never expires,
    /// expires nothing, and is restored only by its name.
    ///
    /// @return a reader of what was stored, which the caller closes
    ReplicaReader save(LiveState state) throws IOException;
  }

  /// A restore that has begun and not finished.
  ///
  /// @param active a process is working on it
  /// @param live the VM was started before its disks were copied
  /// @param spec null if it was started from another home
  /// @param historyOnly the VM is complete, and only other snapshots are missing
  record Pending(
      String pool,
      String name,
      boolean active,
      boolean live,
      @Nullable Spec spec,
      boolean historyOnly) {}

  /// The [Spec#pool] and [Spec#libvirt] of a restore that replaces a VM.
  record Place(String pool, @Nullable String libvirt) {}

  /// The pool of a registered VM's first disk, and its libvirt daemon.
  Place placeOf(String vm);

  /// A VM in a source, or a disk without one.
  ///
  /// @param key its [Spec#vmId]
  /// @param id its permanent id; null if the source does not record one
  /// @param selector the [Spec#snapshot] of the `point`
  /// @param point null if it has none that is early enough, or with a `problem`
  /// @param settings see [io.varve.engine.replica.Replicas.Settings]
  /// @param cloneDepth the number of other disks that back it
  /// @param history its states, oldest first
  record Stored(
      String name,
      UUID key,
      @Nullable UUID id,
      @Nullable String selector,
      @Nullable Point point,
      @Nullable VarveException problem,
      @Nullable String settings,
      int cloneDepth,
      List<State> history) {}

  /// One of the states that a source has of a VM.
  ///
  /// @param selector its [Spec#snapshot]
  /// @param abandoned the source shows that the VM did not continue from it
  record State(String selector, String name, Instant taken, boolean abandoned) {}

  /// The snapshot that a restore would select.
  ///
  /// @param origins the [io.varve.engine.replica.ReplicaSnapshot#origin] of each disk's snapshot
  /// @param writer the [io.varve.engine.replica.ReplicaDisk#source] of the first disk
  /// @param definition untrusted; null unless it is that of a libvirt domain
  /// @param missingDisks the devices of that domain's other writable disks
  record Point(
      String snapshot,
      Instant taken,
      List<Disk> disks,
      List<UUID> origins,
      @Nullable UUID writer,
      @Nullable String definition,
      List<String> missingDisks) {
    public boolean domain() {
      return definition != null;
    }
  }

  /// Lists what a source can restore, by name. Former disks of its VMs are not listed.
  ///
  /// @param source names it in messages
  /// @param before selects the last snapshots that were taken until then; null for the current ones
  List<Stored> survey(ReplicaReader reader, String source, @Nullable Instant before);

  /// A VM of a [#survey], with another state of its history.
  Stored reselect(ReplicaReader reader, String source, Stored vm, State state);

  /// The part of a [#preview] that needs neither a pool nor the source: the missing original images
  /// of a state can be created. It adds their paths to `planned`.
  ///
  /// @param libvirt the daemon's URI; null for the system's
  void requirePlaces(String vm, @Nullable String libvirt, Point point, PlannedRestores planned);

  /// Checks everything that [#restore] checks first, and changes nothing.
  Plan preview(Spec spec, Transport transport);

  /// Restores a VM, or continues the interrupted restore of that name. It returns when the disks
  /// are complete and the VM is registered. A live restore retries while the source is unreachable.
  ///
  /// @param mayStart false leaves a VM that is off as it is, whatever the mode
  Plan restore(Spec spec, Transport transport, boolean mayStart);

  Histories histories();

  List<Pending> pending();

  /// The restores of this home that no process is working on. Reads no pool if there are none.
  List<Pending> interrupted();

  /// Deletes everything that an interrupted restore has created, including what its guest wrote. If
  /// only history is missing, it deletes nothing and abandons that history. The disks of a VM that
  /// was being replaced stay.
  ///
  /// @throws io.varve.engine.RefusedException if the VM is running, or if its original images may
  ///   be partly written
  void abort(Pending restore);

  /// Like [#abort(Pending)], and then ends the hold of a live restore on its source.
  default void abort(Pending restore, Transport transport) {
    abort(restore);
  }
}
