// SPDX-License-Identifier: Apache-2.0

/// Replication of disks to other pools. The protocol is in `docs/format/copy-protocol.md`.
package io.varve.engine.internal.protection.replication;
