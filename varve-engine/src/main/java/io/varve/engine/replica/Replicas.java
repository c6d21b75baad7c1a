// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import io.varve.engine.Copies;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.VmView;
import java.io.Closeable;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The read side of replication. Every method may be called from any thread and throws
/// [io.varve.engine.VarveException].
public interface Replicas extends Copies {
  /// Reads the replicas in a pool of this home.
  ReplicaReader open(String pool);

  /// Like [#open(String)], with the pool's mirrors. No peer can read those.
  ReplicaReader openWithMirrors(String pool);

  /// Reads the snapshots of all disks in a pool of this home, to repair their replicas.
  ReplicaReader openOriginals(String pool);

  /// The name of this host for the `--sender` of its ssh keys.
  String senderName();

  /// Like [#serve], for what [#openOriginals] reads.
  void serveOriginals(String pool, InputStream in, OutputStream out);

  /// Reads any disks of this home as if they were replicas, with all of their snapshots. The reader
  /// names them by their addresses, `POOL/DISK`.
  ReplicaReader openDisks(List<DiskAddress> disks);

  /// Reads the replicas of a peer that runs [#serve].
  ///
  /// @param transport closed with the reader
  ReplicaReader open(InputStream in, OutputStream out, Closeable transport);

  /// Answers the requests of one reader until it disconnects. Changes only its holds.
  ///
  /// @param sender only the replicas that were received under this name; null for all of the pool
  void serve(String pool, @Nullable String sender, InputStream in, OutputStream out);

  /// Like [io.varve.engine.Copies#receive], for a sender whose name is known from its ssh key. Its
  /// replicas are recorded under that name, and no sender of another name can change or read them.
  void receive(
      String pool,
      @Nullable String disk,
      @Nullable String sender,
      InputStream in,
      OutputStream out);

  /// Describes what a VM's host has set up for it. The engine stores the text without reading it.
  interface Settings {
    /// In UTF-8.
    int MAX_BYTES = 64 << 10;

    /// Called from any thread.
    ///
    /// @param to the destination that stores it
    /// @return null to leave the stored text as it is
    @Nullable String of(VmView vm, String to);
  }

  /// Makes a run store the settings of each VM with its replicas and backups.
  void includeSettings(Copies.Run run, Settings settings);

  /// Disks that are sent together: those of a VM, or a single one.
  ///
  /// @param initial one of them has never been sent to the destination
  /// @param originals the disks to send first, so that the replicas of fast clones are clones too
  record Group(@Nullable VmView vm, List<String> disks, boolean initial, List<String> originals) {}

  /// Divides disks into groups, originals before their clones. Different threads may send the
  /// groups through the same run. It does not contact the destination.
  ///
  /// @param listener receives the disks that cannot be sent
  List<Group> groups(Copies.Run run, List<String> disks, String to, Copies.Listener listener);

  /// Records the current ids and names of the followed disks and VMs, so that they stay followed
  /// when they are renamed. Older versions and recreated disks lack the ids.
  void bindFollowed();

  /// Like [Copies.Run#send], for a target outside any pool. Each VM becomes one backup.
  ///
  /// @param run shares its snapshots between all of its destinations
  void backUp(
      Copies.Run run, List<String> disks, String to, BackupTarget target, Copies.Listener listener);

  /// Copies disks into a pool as ordinary disks: every snapshot with its time and description, and
  /// the VM states. A new disk ends on its source's current snapshot. A fast clone stays one if its
  /// original is copied too.
  ///
  /// Repeat the call to resume it, or to add newer snapshots. A disk that has local changes stays
  /// where it is and only gets the snapshots.
  ///
  /// @param names the name in `pool` of each disk to copy, by [ReplicaDisk#name]
  /// @param memory also copy saved guest memory
  /// @return the address in `pool` of each snapshot, by [ReplicaSnapshot#id]
  Map<UUID, DiskAddress> fetch(
      ReplicaReader source, Map<String, String> names, String pool, boolean memory);

  /// False if a replication that was listed earlier has ended, or its source has been renamed.
  boolean isFollowed(Copies.Followed followed);

  /// A replica that a transfer has found missing, or without the snapshot that it had last.
  ///
  /// @param disk the address of its source
  record Loss(String disk, String to, String description) {}

  /// The losses that have not been accepted. It contacts no destination.
  List<Loss> losses();

  /// Deletes the record of a loss.
  void accept(Loss loss);
}
