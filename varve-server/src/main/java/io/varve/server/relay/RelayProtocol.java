// SPDX-License-Identifier: Apache-2.0
package io.varve.server.relay;

/// The relay's messages. All numbers are big-endian.
///
/// | message | fields |
/// |---|---|
/// | hello | version (1 byte), the four IDs of [RelayHello] |
/// | request | command (1), flags (1), offset (8), length (8), the data of a write |
/// | reply | status (1); then a message if it failed, or else the result |
///
/// The result is the size for a hello, the data for a read, a boolean for a zero request, and an
/// extent for a status request. A stream carries one request at a time.
final class RelayProtocol {
  static final int VERSION = 1;

  static final int READ = 0;
  static final int WRITE = 1;
  static final int FLUSH = 2;
  static final int ZERO = 3;
  static final int DISCARD = 4;
  static final int STATUS = 5;

  static final int MAY_UNMAP = 1;
  static final int ONLY_FAST = 2;

  static final int OK = 0;
  static final int FAILED = 1;
  static final int NO_SPACE = 2;

  /// The most data in one request.
  static final int MAX_DATA = 1 << 20;

  static final int BUFFER = 64 << 10;

  private RelayProtocol() {}
}
