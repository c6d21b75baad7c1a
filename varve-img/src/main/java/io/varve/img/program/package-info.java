// SPDX-License-Identifier: Apache-2.0

/// The entry points of `qemu-io` and `qemu-nbd`, and what all three programs share.
package io.varve.img.program;
