// SPDX-License-Identifier: Apache-2.0

/// Handlers that restore VMs from replicas and verify that snapshots boot.
package io.varve.ops.recovery;
