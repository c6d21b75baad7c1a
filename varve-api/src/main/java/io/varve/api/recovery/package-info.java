// SPDX-License-Identifier: Apache-2.0

/// Disaster recovery: restoring VMs from replicas, and verifying that snapshots boot.
package io.varve.api.recovery;
