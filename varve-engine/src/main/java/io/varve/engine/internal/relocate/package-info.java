// SPDX-License-Identifier: Apache-2.0

/// Moves disks between pools and out of them, and switches their VMs to the new files.
package io.varve.engine.internal.relocate;
