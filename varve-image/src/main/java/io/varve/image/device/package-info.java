// SPDX-License-Identifier: Apache-2.0

/// The block device that a protocol front end, such as NBD, serves.
package io.varve.image.device;
