// SPDX-License-Identifier: Apache-2.0

/// Restores VMs from replicas, and boots snapshots to verify them.
package io.varve.engine.internal.recovery;
