// SPDX-License-Identifier: Apache-2.0

/// Adopts, moves and releases disks and VMs, and refreshes the chains of running VMs.
package io.varve.engine.internal.vm.relocate;
