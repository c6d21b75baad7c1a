// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import java.time.Instant;

@Doc("A deleted snapshot, or the state before a revert, that can be recovered.")
public record DeletedSnapshot(
    @Doc("Its disk, as POOL/NAME.") String disk,
    @Doc("The name that it had.") String name,
    @Doc("When it was taken.") Instant created,
    @Doc("When its grace period ends.") Instant until,
    @Doc("Space that its file takes.") long allocatedBytes) {
  /// `POOL/DISK@NAME`.
  public String address() {
    return disk + "@" + name;
  }
}
