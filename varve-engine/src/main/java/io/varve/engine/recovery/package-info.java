// SPDX-License-Identifier: Apache-2.0

/// Disaster recovery: restoring a VM from its replica, and proving that a snapshot boots.
package io.varve.engine.recovery;
