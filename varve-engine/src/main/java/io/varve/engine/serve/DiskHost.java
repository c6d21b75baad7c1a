// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// What the engine offers to a server. Thread-safe; throws [io.varve.engine.VarveException].
public interface DiskHost {
  /// The name of the socket for clients, beside that of the API.
  String NBD_SOCKET = "nbd.sock";

  /// Of an engine that [Varve#open] made.
  static DiskHost of(Varve engine) {
    return ((Provider) engine).host();
  }

  /// Implemented by the engine.
  interface Provider {
    DiskHost host();
  }

  /// The disk or snapshot with its pool, and an id that stays when the disk is renamed.
  ///
  /// @throws io.varve.engine.NotFoundException if there is no such disk
  Known find(DiskAddress source);

  /// The disk with this key; null if no pool has it. No layer is looked at.
  @Nullable Known find(String key);

  /// @param address with its pool
  /// @param key the id of the disk, and `@` and the name for a snapshot
  record Known(DiskAddress address, String key, UUID pool) {}

  /// The disks' active layers according to the metadata. No file is read.
  List<Path> files(List<DiskAddress> disks);

  /// Who opens a disk for writing.
  ///
  /// @param server its address
  /// @param client the connecting process; null to continue an existing attachment only
  record Claim(String server, String protocol, @Nullable ClientProcess client) {}

  /// Attaches a disk and opens it for writing, or opens a snapshot for reading. It holds QEMU's
  /// image locks until it is closed.
  ///
  /// @throws io.varve.engine.BusyException if another server has attached the disk
  HeldDisk open(DiskAddress source, Claim claim);

  /// Opens a snapshot for reading, which needs no attachment.
  default HeldDisk open(DiskAddress snapshot) {
    return open(snapshot, new Claim("", "", null));
  }

  DiskSettings settings(Known disk);

  /// The settings of a pool's disks by ID, without those that have the defaults.
  Map<UUID, DiskSettings> settings(UUID pool);

  /// Changes the settings of a disk. Its server applies them within a second.
  void changeSettings(DiskAddress disk, UnaryOperator<DiskSettings> change);

  /// @param disk null for the mode of the pool
  IoMode.Setting ioMode(String pool, @Nullable String disk);

  /// Applies when a server next opens the disk.
  ///
  /// @param disk null for the mode of the pool
  void setIoMode(String pool, @Nullable String disk, IoMode mode);

  /// The attachment rows.
  Attachments attachments();

  /// Makes this engine call a server of the same process directly.
  ///
  /// @param server null to unregister
  void register(String address, @Nullable ServerEndpoint server);

  /// The exports of this home's server.
  ///
  /// @throws io.varve.engine.NotFoundException if none was started
  ExportControl exports();

  /// Deletes the redo logs of disks that were deleted after a crash. A server calls it at its
  /// start.
  void removeOrphanedLogs();

  /// What the server does with a disk.
  enum Use {
    /// It is open for writing.
    OPEN,
    /// It is closed, and its VM gets it from the server.
    RESTING,
    /// A client reads one of its snapshots. A VM may open the disk's file at any time.
    READ,
    /// It is closed, but a guest may come back to it.
    AWAITED,
    /// Nothing. A VM may open the disk's file at any time.
    NONE
  }

  /// Runs the jobs that wait on layers of the server's disks or their relatives. Other programs
  /// cannot end a merge beneath a long chain that is open here.
  ///
  /// @param log gets a line for each family whose jobs could not be run
  void runJobs(Function<Known, Use> uses, Consumer<String> log);

  /// True if the job waits, and its last run has left it to the server.
  boolean waitsForServer(UUID job);

  /// Bytes that jobs have yet to move, by name of the pool; estimated for those that have not
  /// begun. A pool without jobs is left out.
  Map<String, Long> backlog();

  /// Records the address of this home's server, for commands that change its exports.
  ///
  /// @param address `serve:SOCKET`, or null to delete the record
  void announce(@Nullable String address);

  /// Where the server of this home was last announced, or null.
  @Nullable String announced();

  /// Changes the stored definition of a VM: from its next start on it has the disk from the server,
  /// or opens its file itself again.
  ///
  /// @param vm its name in Varve's list, or that of a domain of the system's libvirt
  /// @param disk which is no snapshot
  /// @param served false for the file
  Defined define(String vm, DiskAddress disk, Path socket, boolean served);

  /// @param device what the VM calls the disk; null if it does not have it from the server
  /// @param running the VM has to start anew before it notices
  /// @param free its guest can have the disk at once, by [#give]
  record Defined(@Nullable String device, boolean running, boolean free) {}

  /// Changes the stored definition as [#define] does, and gives the disk to the guest if one runs.
  /// A VM of plain QEMU has no definition, and has the disk until it ends.
  Given give(String vm, DiskAddress disk, Path socket);

  /// @param device what the VM calls the disk
  /// @param now the guest has it
  /// @param why the guest has it from its next start on only; null if it has it
  /// @param cure what leads there, as a sentence; where the guest has it, what its next start
  ///   needs; null if there is nothing to do
  record Given(String device, boolean now, @Nullable String why, @Nullable String cure) {}

  /// Has the guest let go of a disk from the server, and takes the disk out of the definition.
  /// Where the guest keeps it, this fails and nothing was changed.
  Taken take(String vm, DiskAddress disk, Path socket);

  /// @param device that the guest has let go of; null if it did not have it, or does not run
  /// @param defined what the definition called it; null if that did not have it
  record Taken(@Nullable String device, @Nullable String defined) {}
}
