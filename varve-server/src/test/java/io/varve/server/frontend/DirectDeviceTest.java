// SPDX-License-Identifier: Apache-2.0
package io.varve.server.frontend;

import io.varve.image.device.BlockDevice;

/// The contract without a protocol in between.

class DirectDeviceTest extends FrontEndContract {
  @Override
  BlockDevice connect(BlockDevice served) {
    return served;
  }
}
