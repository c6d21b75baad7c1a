// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;

@Doc("The space that one layer or one compute snapshot takes.")
public record LayerSpace(
    @Doc("Guest data.") long dataBytes,
    @Doc("Qcow2 tables.") long indexBytes,
    @Doc("Length of the file.") long fileBytes,
    @Doc("Space that the file system has allocated to it.") long allocatedBytes) {
  public static final LayerSpace NONE = new LayerSpace(0, 0, 0, 0);

  public LayerSpace plus(LayerSpace other) {
    return new LayerSpace(
        dataBytes + other.dataBytes,
        indexBytes + other.indexBytes,
        fileBytes + other.fileBytes,
        allocatedBytes + other.allocatedBytes);
  }
}
