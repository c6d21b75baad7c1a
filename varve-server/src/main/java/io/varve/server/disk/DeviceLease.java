// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.image.device.BlockDevice;

/// A client's use of a device. The front end runs `release` once, after its last request.
///
/// @param name the disk's full address

public record DeviceLease(String name, BlockDevice device, Runnable release) {}
