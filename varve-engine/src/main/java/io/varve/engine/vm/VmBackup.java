// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.model.Consistency;
import io.varve.engine.model.StoreReserve;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reads the disks of a VM wherever they are stored. It changes neither their contents nor the VM's
/// definition. One thread at a time, except for [Image#read].
public interface VmBackup {
  /// The number of bytes that one bit of an [Image]'s maps describes.
  int BLOCK = 64 << 10;

  /// The bytes that one query of an [Image]'s maps should cover. Its result takes up to 128 KiB.
  long MAP_WINDOW = 64L << 30;

  /// About how many blocks [Image#estimateData] reads.
  int SAMPLES = 256;

  /// The device of the empty mirror that stands in for the disks of a domain that has none. libvirt
  /// accepts no such name.
  String NO_DISK = "nodisk";

  /// How a VM uses a drive.
  enum Kind {
    DISK,
    READ_ONLY_DISK,
    /// In a CD-ROM or floppy drive.
    MEDIUM
  }

  /// A drive that has contents.
  ///
  /// @param description for the user, without credentials
  /// @param supportsBitmap it can have a dirty bitmap
  /// @param obstacle why it is not read, as a predicate; null if it can be
  record Source(
      String device,
      String description,
      Kind kind,
      boolean encrypted,
      boolean supportsBitmap,
      @Nullable String obstacle) {}

  /// The caller's part in opening a [Reading].
  interface Workspace {
    /// Creates an empty qcow2 image in the [Pool], for the data that the guest overwrites during
    /// the reading. The caller deletes it.
    Path scratch(String device, long size) throws IOException;

    /// Called once the instant is fixed, before a frozen guest is thawed.
    void atInstant() throws IOException;
  }

  /// The pool that a reading goes to.
  ///
  /// @param keepFree the bytes that must stay free there beside scratch files
  /// @param elsewhere the same for any other file system
  /// @param mirrors false for a direct backup, which continues after its scratch files were full,
  ///   and whose pool gets them only as a last resort
  record Pool(Path folder, long keepFree, StoreReserve elsewhere, boolean mirrors) {

    public Pool(Path folder, long keepFree, StoreReserve elsewhere) {
      this(folder, keepFree, elsewhere, true);
    }
  }

  /// What the scratch files of a reading would need now.
  ///
  /// @param poolBytes what they reserve on the pool's file system; 0 if they are elsewhere
  /// @param hazard why a failure of the pool's drive would fail the guest's writes; null if not
  record Scratch(long poolBytes, @Nullable String hazard) {
    public static final Scratch NONE = new Scratch(0, null);
  }

  /// @param owner identifies the caller's jobs and bitmaps. It has at most one reading at a time
  /// @param freeze how long the guest may take to freeze; null to not quiesce it
  /// @param bitmaps track the changes from now on
  /// @param since the [Reading#token] of the contents that the caller has, or null. It stays valid
  ///   until a reading is opened with another one
  /// @param yields a start of a VM that is off ends the reading, if [#yieldsToStart]
  record Request(
      UUID owner,
      List<String> devices,
      @Nullable Duration freeze,
      boolean bitmaps,
      @Nullable String since,
      Pool pool,
      boolean yields) {}

  /// One disk of a [Reading]. The maps have one bit for each [#BLOCK] from an aligned `offset`.
  interface Image {
    long size() throws IOException;

    /// The blocks that may contain other bytes than zeros.
    BitSet data(long offset, long length) throws IOException;

    /// The blocks that may have changed since [Request#since]; null if that is unknown.
    @Nullable BitSet changed(long offset, long length) throws IOException;

    /// Thread-safe.
    void read(long offset, ByteBuffer target) throws IOException;

    /// Estimates the bytes in blocks that are not all zeros, from an even sample of [#data]. A
    /// volume or a preallocated file reports all of its blocks as data.
    default long estimateData() throws IOException {
      long window = 1L << 30;
      List<BitSet> maps = new ArrayList<>();
      for (long offset = 0; offset < size(); offset += window) {
        maps.add(data(offset, Math.min(window, size() - offset)));
      }
      long blocks = maps.stream().mapToLong(BitSet::cardinality).sum();
      // An odd stride does not align with the structures of a file system.
      long stride = (blocks / SAMPLES) | 1;
      ByteBuffer sample = ByteBuffer.allocateDirect(BLOCK);
      ByteBuffer zeros = ByteBuffer.allocate(BLOCK);
      long seen = 0;
      long used = 0;
      for (int i = 0; i < maps.size(); i++) {
        BitSet map = maps.get(i);
        for (int block = map.nextSetBit(0); block >= 0; block = map.nextSetBit(block + 1)) {
          if (seen++ % stride == stride / 2) {
            long offset = i * window + (long) block * BLOCK;
            read(offset, sample.clear().limit((int) Math.min(BLOCK, size() - offset)));
            used += sample.rewind().equals(zeros.limit(sample.limit())) ? 0 : stride;
          }
        }
      }
      return Math.min(used, blocks) * BLOCK;
    }
  }

  /// The disks as of one instant, unless [#mayChange].
  interface Reading extends Closeable {
    Image image(String device);

    Consistency consistency();

    /// True if another host could write to a disk without [#verify] noticing.
    default boolean mayChange() {
      return false;
    }

    /// Fails unless everything that was read so far is of that instant.
    ///
    /// @throws VmStartedException if the VM was off, and has been started
    void verify() throws IOException;

    /// Identifies these contents to [Request#since] and [#isUnchanged]; null if nothing can.
    @Nullable String token();

    /// What else the user should know; a sentence each.
    List<String> notes();

    /// Why the changes are unknown, although they were to be tracked; null otherwise.
    default @Nullable String fullRead() {
      return null;
    }

    static String fullReadNote(String reason) {
      return "The disks were read in full, because %s.".formatted(reason);
    }
  }

  /// The writable disks come first.
  List<Source> sources() throws VmException;

  /// The description of the first writable disk.
  default Optional<String> firstDisk() throws VmException {
    return sources().stream()
        .filter(source -> source.kind() == Kind.DISK)
        .map(Source::description)
        .findFirst();
  }

  /// Describes what else the VM needs from its host and no reading has, such as a kernel.
  List<String> otherDependencies() throws VmException;

  /// The virtual size of a disk in bytes; 0 if only a reading shows it.
  ///
  /// @throws VmException if the disk cannot be read in the VM's present state
  long size(String device) throws IOException;

  /// See [Image#estimateData]. It disturbs no VM.
  ///
  /// @throws VmException if only a reading shows it
  long estimateData(String device) throws IOException;

  /// A VM that is off needs none. It disturbs no VM.
  default Scratch scratch(List<String> devices, Pool pool) throws IOException {
    return Scratch.NONE;
  }

  /// False if the VM cannot start while a reading has its local images open.
  boolean yieldsToStart() throws VmException;

  /// Waits until a start of the VM has succeeded or failed.
  void awaitStart() throws IOException;

  /// The tool that appears to manage the VM, such as `Vagrant`; null if none is recognized.
  @Nullable String manager() throws VmException;

  /// Adds the paths and owners of the VM's images to its [RunningVm#bootDefinition], for
  /// [VmImages#stored].
  default String withImages(String definition) throws IOException {
    return definition;
  }

  Reading open(Request request, Workspace workspace) throws IOException;

  /// True if the VM is off, and its files have not been touched since the reading of this token.
  boolean isUnchanged(List<String> devices, String token) throws IOException;

  /// Removes the owner's job and checkpoints, and optionally its bitmaps. Idempotent.
  ///
  /// @return a sentence for each disk that may keep a bitmap
  List<String> cleanUp(UUID owner, boolean bitmaps) throws IOException;

  /// Removes the bitmaps of earlier releases from the local images of a VM that is off. They
  /// prevent reverts to internal snapshots.
  void removeStaleBitmaps(UUID owner) throws IOException;
}
