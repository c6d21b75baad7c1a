// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("What a guest finds when it starts from a snapshot.")
public enum Consistency {
  /// What it had flushed, as after a power failure.
  CRASH,
  /// File systems that were flushed and frozen.
  QUIESCED,
  /// Its disks and its memory, so that it can be resumed.
  MEMORY,
  /// The disks of a VM that was shut down.
  OFF
}
