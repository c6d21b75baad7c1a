// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("The host that runs the operations on a disk of a shared pool.")
public record Owner(
    @Doc("The host's name.") String host,
    @Doc("False if the host is down, or if this host has no quorum.") boolean alive,
    @Doc("How it uses the disk.") State state,
    @Doc("Changes whenever the host does.") UUID epoch,
    @Doc("The host that the disk is migrating to.") @Nullable String target,
    @Doc("The VM that uses the disk.") @Nullable String vm) {

  @Doc("How a host uses a disk.")
  public enum State {
    OPEN,
    MOVING
  }
}
