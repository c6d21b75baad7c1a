// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("What a revert does to the guest.")
public enum VmRevertEffect {
  /// The VM is off and stays off.
  NONE,
  /// The guest is reset and boots from the snapshot.
  RESTART,
  /// The guest continues from the snapshot's memory.
  RESUME,
  /// The revert will be refused: the guest is running without `restart`, or has a managed save.
  REFUSED
}
