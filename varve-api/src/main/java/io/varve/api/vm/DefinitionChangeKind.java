// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("What happened to a part of a VM's definition in a clone.")
public enum DefinitionChangeKind {
  /// The clone has its own.
  CHANGED,
  /// It cannot be shared, so the clone does not have it.
  DROPPED,
  /// Varve does not know it and copied it as it is.
  UNCHECKED
}
