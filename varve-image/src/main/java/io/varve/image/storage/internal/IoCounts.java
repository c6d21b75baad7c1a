// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

/// A snapshot of a storage's I/O counters.
///
/// @param reads calls
/// @param readBytes bytes that they asked for
/// @param writes calls, including those that zero a range
/// @param writeBytes bytes written; a zeroed range counts in full, because the file system may
///   write it out
/// @param flushes calls
/// @param punches calls that punched a hole
/// @param punchedBytes bytes punched
public record IoCounts(
    long reads,
    long readBytes,
    long writes,
    long writeBytes,
    long flushes,
    long punches,
    long punchedBytes) {
  public static final IoCounts NONE = new IoCounts(0, 0, 0, 0, 0, 0, 0);

  public IoCounts plus(IoCounts more) {
    return new IoCounts(
        reads + more.reads,
        readBytes + more.readBytes,
        writes + more.writes,
        writeBytes + more.writeBytes,
        flushes + more.flushes,
        punches + more.punches,
        punchedBytes + more.punchedBytes);
  }

  /// The increase since `earlier`.
  public IoCounts minus(IoCounts earlier) {
    return new IoCounts(
        reads - earlier.reads,
        readBytes - earlier.readBytes,
        writes - earlier.writes,
        writeBytes - earlier.writeBytes,
        flushes - earlier.flushes,
        punches - earlier.punches,
        punchedBytes - earlier.punchedBytes);
  }
}
