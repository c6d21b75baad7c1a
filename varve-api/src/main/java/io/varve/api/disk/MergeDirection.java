// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;

@Doc("Which file a merge keeps.")
public enum MergeDirection {
  /// That of the newest layer.
  UP,
  /// That of the oldest layer.
  DOWN,
  /// That of a layer in between.
  BOTH
}
