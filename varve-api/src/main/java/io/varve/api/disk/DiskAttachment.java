// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A record in the pool that a server has, or had, the disk for a guest.")
public record DiskAttachment(
    State state,
    String host,
    @Doc("Changes whenever the disk is attached anew.") UUID epoch,
    String protocol,
    @Doc("The VM that is registered with this disk.") @Nullable String vm,
    @Doc("The client processes on that host, as far as the server could see them.")
        List<Long> processes,
    @Doc("Writes that the server had acknowledged are gone.") boolean writesLost) {

  /// See `AttachmentState` of the engine.
  public enum State {
    CONNECTED,
    AWAITING_RECONNECT,
    RESET_PENDING,
    REVOKED
  }
}
