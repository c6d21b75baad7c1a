// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

/// The result of trying a request without waiting.
public enum Attempt {
  /// The request is complete.
  DONE,

  /// The request is in flight, and its [AsyncIo] reports the end.
  STARTED,

  /// The request needs the blocking call. The buffers' positions are unchanged.
  WOULD_BLOCK
}
