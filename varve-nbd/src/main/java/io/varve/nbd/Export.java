// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.List;

/// A disk that a server offers to one connection.
///
/// The server has checked each range: it lies inside [#size()], and nothing that changes the disk
/// is asked of a read-only one.
///
/// **Threads.** Calls of one connection may come from several threads at the same time. Several
/// connections have an export each, which may share a disk beneath.
///
/// **Errors.** An `IOException` fails the one request, and the connection goes on. The client
/// learns the nearest error number that the protocol has: `ENOSPC` for a full store, `EPERM` for a
/// disk that is read-only, `ESHUTDOWN` for one that is closed, `EIO` for the rest.
public interface Export extends Closeable {
  /// The context that tells data from holes and zeros. A client that copies asks for it.
  String ALLOCATION = "base:allocation";

  /// The context that tells which layer of a chain answers.
  String DEPTH = "qemu:allocation-depth";

  /// What the names of contexts begin with that show a dirty bitmap.
  String BITMAP = "qemu:dirty-bitmap:";

  /// Bytes of the disk now. A client learns it when it connects.
  long size() throws IOException;

  /// True if the client may not change the disk. Stays as it is.
  boolean readOnly();

  /// Fills `dst` from `offset` on.
  void read(long offset, ByteBuffer dst) throws IOException;

  /// Writes all of `src` at `offset`. The buffer is the server's again when this returns.
  void write(long offset, ByteBuffer src) throws IOException;

  /// Makes everything durable that returned before this call.
  void flush() throws IOException;

  /// Makes the range read as zero.
  ///
  /// @param mayPunch the space may go back to the store
  /// @param onlyFast the client would rather write zeros itself than wait for as long
  /// @return false, having changed nothing, if it is to be fast and is not
  boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast) throws IOException;

  /// Says that the client no longer needs the range. What it reads there after is undefined.
  void trim(long offset, long length) throws IOException;

  /// True if clients may change the size of the disk. Stays as it is.
  ///
  /// Return true from every export of such a disk, also from a read-only one. The server offers no
  /// resize there, but keeps its requests apart from the resize of another connection.
  default boolean resizable() {
    return false;
  }

  /// Gives the disk a new size. Growth reads as zero; shrinking drops what lay behind the new end.
  ///
  /// The server calls it only if the export is [#resizable()] and not read-only. Meanwhile no other
  /// request reaches a resizable export of the same [Exports.Opened#name()]. Only calls that
  /// describe the disk, such as [#size()], may come.
  ///
  /// @param size bytes, a multiple of the least block size. A client has chosen it: set a limit.
  /// @throws NbdErrorException to refuse that size; the client gets the number and the message
  default void resize(long size) throws IOException {
    throw new UnsupportedOperationException("resize");
  }

  /// Reads the range ahead, where that helps.
  default void cache(long offset, long length) throws IOException {}

  /// The contexts of block status that this disk has, by their full names.
  default List<String> contexts() throws IOException {
    return List.of();
  }

  /// Tells what the range is made of in the terms of one of its [#contexts()], one stretch after
  /// the other. It may end early, but not before the first stretch.
  default void status(String context, long offset, long length, StatusSink sink)
      throws IOException {
    throw new UnsupportedOperationException(context);
  }

  /// Takes stretches of block status.
  @FunctionalInterface
  interface StatusSink {
    /// Returns false if no more is wanted.
    ///
    /// @param length bytes, above zero
    /// @param flags what the context says of them; see [Export#HOLE], [Export#ZERO],
    ///   [Export#DIRTY]. For [Export#DEPTH] it is the layer: 1 for the active one, 0 for none.
    boolean stretch(long length, long flags) throws IOException;
  }

  /// In [#ALLOCATION]: no space is spent on the range.
  long HOLE = 1;

  /// In [#ALLOCATION]: the range reads as zero.
  long ZERO = 2;

  /// In a context of a dirty bitmap: the range has changed.
  long DIRTY = 1;

  /// True if a flush of one connection covers what was written by others before.
  default boolean multiConnection() {
    return false;
  }

  /// What requests should be aligned to.
  default BlockSizes blockSizes() {
    return BlockSizes.ANY;
  }

  /// A line about the disk for people, empty for none.
  default String description() {
    return "";
  }

  /// Ends the use by this connection. Called once, after the last request has returned.
  @Override
  void close() throws IOException;
}
