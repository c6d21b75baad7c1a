// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import java.io.OutputStream;
import java.util.UUID;

/// Provides the files of VM states.
public interface StateFiles {

  /// Copies a file of a VM state.
  ///
  /// @param file a key of [ReplicaState#files]
  void copyFile(UUID state, String file, OutputStream out);
}
