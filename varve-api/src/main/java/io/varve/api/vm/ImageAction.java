// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc(
    "What happens to an original image. `overwrite`: it is saved as a held snapshot or a backup,"
        + " and the blocks that differ are written. `create`: it is missing. `replace`: it is"
        + " damaged, and is renamed first. `keep`: it has the snapshot's contents.")
public enum ImageAction {
  OVERWRITE,
  CREATE,
  REPLACE,
  KEEP
}
