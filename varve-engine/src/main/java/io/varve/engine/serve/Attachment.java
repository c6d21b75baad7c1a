// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import io.varve.engine.DiskAddress;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A row in a pool that records that a server has attached a disk for a guest. A disk has at most
/// one that is not revoked. See [AttachmentState] for the transitions.
///
/// @param epoch identifies this grant; a server may write only while its epoch is not revoked
/// @param export the disk's address when it was attached, by which clients ask for it
/// @param clients the processes that have cached the disk's content: connected, awaited or evicted
/// @param reset the guest to reset and resume; not null exactly in [AttachmentState#RESET_PENDING]
/// @param content how the disk relates to what those processes have cached
public record Attachment(
    UUID epoch,
    UUID pool,
    UUID disk,
    DiskAddress export,
    Owner owner,
    String protocol,
    AttachmentState state,
    Set<ClientProcess> clients,
    @Nullable Reset reset,
    Content content) {

  /// @param server its address on that host, `serve:SOCKET`
  public record Owner(UUID host, String hostName, UUID boot, String server) {}

  /// @param guest the address of the VM's monitor or domain
  /// @param resume the guest was running before the revert
  public record Reset(String guest, boolean resume) {}

  /// The names are stored in pools.
  public enum Content {
    /// No change is recorded here. A revoked disk must also still have its header mark.
    UNCHANGED,
    CHANGED,
    /// Writes that the server had acknowledged were lost.
    WRITES_LOST,
    /// Acknowledged writes were lost because another host took the disk over. The server has yet to
    /// stop the clients.
    TAKEN_OVER
  }

  public Attachment {
    clients = Set.copyOf(clients);
    if ((state == AttachmentState.RESET_PENDING) != (reset != null)) {
      throw new IllegalArgumentException(
          "an attachment in state " + state + " with reset " + reset);
    }
  }

  public boolean isRevoked() {
    return state == AttachmentState.REVOKED;
  }

  /// True if its clients must get errors, because their unflushed writes were lost.
  public boolean hasLostWrites() {
    return content == Content.WRITES_LOST || content == Content.TAKEN_OVER;
  }

  /// True while the disk is being reverted, or was, and its guest has not been reset yet.
  public boolean needsReset() {
    return reset != null && content != Content.UNCHANGED;
  }

  /// True if this export name refers to the attachment's disk. Clients may omit the pool.
  public boolean isRequestedAs(DiskAddress name) {
    return name.equals(export) || name.toString().equals(export.disk());
  }

  /// Records the current clients. A pending reset and a revocation outlast them.
  ///
  /// @param awaiting some of them have not reconnected yet
  public Attachment withClients(Set<ClientProcess> now, boolean awaiting) {
    AttachmentState next =
        switch (state) {
          case CONNECTED, AWAITING_RECONNECT ->
              awaiting ? AttachmentState.AWAITING_RECONNECT : AttachmentState.CONNECTED;
          case RESET_PENDING, REVOKED -> state;
        };
    return with(next, now, reset, content);
  }

  public Attachment withContent(Content now) {
    return with(state, clients, reset, now);
  }

  public Attachment withServer(String server) {
    Owner moved = new Owner(owner.host, owner.hostName, owner.boot, server);
    return new Attachment(
        epoch, pool, disk, export, moved, protocol, state, clients, reset, content);
  }

  public Attachment resetPending(Reset pending) {
    requireLive();
    return with(AttachmentState.RESET_PENDING, clients, pending, content);
  }

  /// The guest has resumed, and is expected to reconnect.
  public Attachment resetDone() {
    requireLive();
    if (needsReset()) {
      throw new IllegalStateException("the guest of " + export + " has not been reset");
    }
    return with(AttachmentState.AWAITING_RECONNECT, clients, null, content);
  }

  public Attachment revoked() {
    return with(AttachmentState.REVOKED, clients, null, content);
  }

  private void requireLive() {
    if (isRevoked()) {
      throw new IllegalStateException("the attachment of " + export + " is revoked");
    }
  }

  private Attachment with(
      AttachmentState next, Set<ClientProcess> now, @Nullable Reset pending, Content relation) {
    return new Attachment(epoch, pool, disk, export, owner, protocol, next, now, pending, relation);
  }
}
