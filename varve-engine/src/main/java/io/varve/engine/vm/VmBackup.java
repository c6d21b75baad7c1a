// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import io.varve.engine.model.Consistency;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.BitSet;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reads the disks of a VM wherever they are stored. It changes neither their contents nor the VM's
/// definition. One thread at a time, except for [Image#read].
public interface VmBackup {
  /// The number of bytes that one bit of an [Image]'s maps describes.
  int BLOCK = 64 << 10;

  /// A disk that the guest can write to.
  ///
  /// @param description for the user, without credentials
  /// @param supportsBitmap its format can store a dirty bitmap
  /// @param obstacle why it cannot be read consistently, as a predicate; null if it can
  record Source(
      String device,
      String description,
      boolean encrypted,
      boolean supportsBitmap,
      @Nullable String obstacle) {}

  /// The caller's part in opening a [Reading].
  interface Workspace {
    /// Creates an empty qcow2 image, for the data that the guest overwrites during the reading.
    Path scratch(String device, long size) throws IOException;

    /// Called once the instant is fixed, before a frozen guest is thawed.
    void atInstant() throws IOException;
  }

  /// @param owner identifies the caller's jobs and bitmaps. It has at most one reading at a time
  /// @param freeze how long the guest may take to freeze; null to not quiesce it
  /// @param bitmaps track the changes from now on
  /// @param since the [Reading#token] of the contents that the caller has, or null. It must be
  ///   discarded as soon as a later reading is open
  /// @param keepFree the bytes that must stay free beside the scratch files
  record Request(
      UUID owner,
      List<String> devices,
      @Nullable Duration freeze,
      boolean bitmaps,
      @Nullable String since,
      long keepFree) {}

  /// One disk of a [Reading]. The maps have one bit for each [#BLOCK] from an aligned `offset`.
  interface Image {
    long size() throws IOException;

    /// The blocks that may contain other bytes than zeros.
    BitSet data(long offset, long length) throws IOException;

    /// The blocks that may have changed since [Request#since]; null if that is unknown.
    @Nullable BitSet changed(long offset, long length) throws IOException;

    /// Thread-safe.
    void read(long offset, ByteBuffer target) throws IOException;
  }

  /// The disks as of one instant. A VM that is off cannot open its local images until it is closed.
  interface Reading extends Closeable {
    Image image(String device);

    Consistency consistency();

    /// Fails unless everything that was read so far is of that instant.
    void verify() throws IOException;

    /// Identifies these contents to [Request#since] and [#isUnchanged]; null if nothing can.
    @Nullable String token();

    /// Why a requested bitmap was not used, a sentence each.
    List<String> notes();
  }

  List<Source> sources() throws VmException;

  /// The virtual size of a disk in bytes; 0 if only a reading shows it.
  ///
  /// @throws VmException if the disk cannot be read in the VM's present state
  long size(String device) throws IOException;

  /// The tool that appears to manage the VM, such as `Vagrant`; null if none is recognized.
  @Nullable String manager() throws VmException;

  Reading open(Request request, Workspace workspace) throws IOException;

  /// True if the VM is off, and its files have not been touched since the reading of this token.
  boolean isUnchanged(List<String> devices, String token) throws IOException;

  /// Removes the owner's job and checkpoints, and optionally its bitmaps. Idempotent.
  void cleanUp(UUID owner, boolean bitmaps) throws IOException;
}
