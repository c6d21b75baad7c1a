// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;

@Doc("What a node of a snapshot tree is.")
public enum TreeRole {
  /// A disk or a clone in its current state.
  ACTIVE,
  /// A snapshot.
  SNAPSHOT,
  /// A deleted snapshot whose layer is kept because others depend on it.
  RETIRED,
  /// A deleted snapshot that can be recovered.
  DELETED
}
