// SPDX-License-Identifier: Apache-2.0

/// What a sender replicates or backs up: the followed sources, the selection of their snapshots,
/// and the recorded state of each destination. It does not depend on the copy protocol.
package io.varve.engine.internal.protection.replication.source;
