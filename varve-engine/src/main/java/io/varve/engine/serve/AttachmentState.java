// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

/// The states of an [Attachment]. The names are stored in pools.
///
/// | from | event | to |
/// |---|---|---|
/// | no row | a client connects | `CONNECTED` |
/// | `CONNECTED` | the last client disconnects | no row |
/// | `CONNECTED` | the server stops, or starts after a crash | `AWAITING_RECONNECT` |
/// | `AWAITING_RECONNECT` | all awaited processes are back or have exited | `CONNECTED`, or no row |
/// | either | a revert of the running VM begins | `RESET_PENDING` |
/// | `RESET_PENDING` | the guest has resumed | `AWAITING_RECONNECT` |
/// | any | `detach --force`, or acknowledged writes were lost | `REVOKED` |
/// | `REVOKED` | `attach`, if the disk is unchanged | `AWAITING_RECONNECT`, with a new epoch |
/// | `REVOKED` | all its processes have exited | no row |
public enum AttachmentState {
  CONNECTED,
  AWAITING_RECONNECT,
  RESET_PENDING,
  REVOKED
}
