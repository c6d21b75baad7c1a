// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc(
    "How varve serve accesses files: through the host's page cache, or past it. By default a disk"
        + " has its pool's mode, and a pool is direct if it is shared.")
public enum IoMode {
  BUFFERED,
  DIRECT,
  DEFAULT
}
