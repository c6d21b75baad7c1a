// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.part.ForwardingExport;

/// A disk that stays open when a connection ends.
final class SharedExport extends ForwardingExport {
  SharedExport(Export disk) {
    super(disk);
  }

  Export inner() {
    return disk;
  }

  @Override
  public void close() {}
}
