// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;

@Doc("The kind of snapshot to take.")
public enum RequestedKind {
  /// Storage on virtual storage, and compute on external storage.
  AUTO,
  /// A storage snapshot.
  STORAGE,
  /// A compute snapshot.
  COMPUTE
}
