// SPDX-License-Identifier: Apache-2.0

/// Moving VMs and disks into, out of and between pools.
package io.varve.api.relocate;
