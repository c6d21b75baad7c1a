// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import io.varve.engine.DiskAddress;
import io.varve.engine.vm.DiskClient;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// The engine's interface for a disk server. Thread-safe; throws [io.varve.engine.VarveException].
public interface DiskHost {
  /// The file name of the NBD socket, which is in the same directory as the API socket.
  String NBD_SOCKET = "nbd.sock";

  /// Resolves a disk or snapshot to its full address and a key that survives a rename of the disk.
  ///
  /// @throws io.varve.engine.NotFoundException if there is no such disk
  Known find(DiskAddress source);

  /// The disk with this key; null if no pool has it. No layer is read.
  @Nullable Known find(String key);

  /// @param address with its pool
  /// @param key the id of the disk, and `@` and the name for a snapshot
  record Known(DiskAddress address, String key, UUID pool) {}

  /// The disks' active layers according to the metadata. No file is read.
  List<Path> files(List<DiskAddress> disks);

  /// The server and client that open a disk for writing.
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

  /// The VMs of this host whose definitions name a served disk, and contain that text.
  List<DiskClient> clients(String text);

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

  /// How the server is using a disk.
  enum Use {
    /// It is open for writing.
    OPEN,
    /// It is closed, and its VM gets it from the server.
    RESTING,
    /// A client reads one of its snapshots. A VM may open the disk's file at any time.
    READ,
    /// It is closed, but a guest may reconnect to it.
    AWAITED,
    /// It is not in use. A VM may open the disk's file at any time.
    NONE
  }

  /// Runs the jobs that wait on layers of the server's disks or their relatives. Other programs
  /// cannot complete a merge in a long chain that is open here.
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

  /// The last announced address of this home's server, or null.
  @Nullable String announced();

  /// Describes the next start of a registered VM, according to its stored definition.
  ///
  /// @throws io.varve.engine.RefusedException if it has no stored definition
  NextStart nextStart(String vm);

  /// @param files the disks in virtual pools that it opens as files, for writing
  /// @param mostLayers the deepest chain with which it starts
  /// @param guestIsServed its running or saved guest has a disk from a server, or may have one
  /// @param served the disks of this home that it gets from a server
  record NextStart(
      List<String> files, int mostLayers, boolean guestIsServed, List<String> served) {}

  /// Lets the QEMU of a registered VM connect to the server's disks, now and after restarts.
  ///
  /// @param socket the running server's NBD socket
  /// @return the group that was given access; null if that was not necessary
  @Nullable String admit(String vm, Path socket);

  /// Changes a VM's stored definition so that, from its next start, it accesses the disk through
  /// the server or opens the file directly.
  ///
  /// @param vm its registered name, or the name of a domain of the system libvirt daemon
  /// @param disk must not be a snapshot
  /// @param served false for the file
  Defined define(String vm, DiskAddress disk, Path socket, boolean served);

  /// @param device the disk's device name; null if the VM does not get the disk from the server
  /// @param running the change takes effect only after the VM restarts
  /// @param free the disk can be hot-plugged with [#give]
  record Defined(@Nullable String device, boolean running, boolean free) {}

  /// Like [#define], and also hot-plugs the disk if the guest is running. A plain QEMU VM has no
  /// stored definition, and keeps the disk until it exits.
  Given give(String vm, DiskAddress disk, Path socket);

  /// @param device the disk's device name
  /// @param now the disk was hot-plugged
  /// @param why why the guest gets the disk only at its next start; null if it was hot-plugged
  /// @param cure the user's next step, as a sentence: how to get the disk, or after a hot-plug how
  ///   to keep it at the next start; null if no action is needed
  record Given(String device, boolean now, @Nullable String why, @Nullable String cure) {}

  /// Hot-unplugs a served disk and removes it from the definition. Fails without any change if the
  /// guest does not release it.
  Taken take(String vm, DiskAddress disk, Path socket);

  /// @param device the unplugged device; null if the guest did not have it or is not running
  /// @param defined the device's name in the definition; null if it was not defined
  record Taken(@Nullable String device, @Nullable String defined) {}
}
