// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("The kind of storage of a pool.")
public enum PoolKind {
  /// A directory that Varve manages, with one file per layer.
  VIRTUAL,
  /// An existing directory or block device, with one image per disk.
  EXTERNAL
}
