// SPDX-License-Identifier: Apache-2.0

/// Handlers that move VMs and disks into, out of and between pools.
package io.varve.ops.relocate;
