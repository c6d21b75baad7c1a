// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.DiskAddress;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.HeldDisk;
import java.io.IOException;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// A disk that is open as long as a client has it. All its clients share one chain. Between clients
/// nothing holds the disk, so that each verb can have it.
final class OpenDisk {
  private final Function<DiskAddress, HeldDisk> opener;
  private final DiskHost.Known known;
  private final DiskMeter meter;
  private final ClientNotes notes;
  private int clients;
  private boolean kept;
  private volatile boolean ended;
  private volatile boolean opening;
  private volatile @Nullable HeldDisk held;

  /// Held while the disk is closed, and not while it is opened: that waits for the verb of another
  /// program, which may ask meanwhile what is open.
  private final Object closing = new Object();

  OpenDisk(
      Function<DiskAddress, HeldDisk> opener,
      DiskHost.Known known,
      DiskMeter meter,
      ClientNotes notes) {
    this.notes = notes;
    this.opener = opener;
    this.known = known;
    this.meter = meter;
  }

  DiskHost.Known known() {
    return known;
  }

  /// By which the NBD server knows its connections.
  String name() {
    return known.address().toString();
  }

  DiskMeter meter() {
    return meter;
  }

  /// Opens it for the first client. False if the last one has just closed it: look for another.
  synchronized boolean join() throws IOException {
    if (ended) {
      return false;
    }
    if (held == null) {
      opening = true;
      try {
        held = open();
      } finally {
        ended = held == null;
        opening = false;
      }
    }
    clients++;
    return true;
  }

  private HeldDisk open() throws IOException {
    HeldDisk disk = opener.apply(known.address());
    try {
      if (known.address().snapshot() == null) {
        notes.begin(known.key());
      }
      return disk;
    } catch (IOException | RuntimeException e) {
      disk.close();
      throw e;
    }
  }

  /// Closes it behind the last client. True if that was the last.
  synchronized boolean leave() throws IOException {
    clients--;
    if (clients > 0) {
      return false;
    }
    synchronized (closing) {
      ended = true;
      held().close();
      if (known.address().snapshot() == null) {
        notes.end(known.key());
      }
    }
    return true;
  }

  /// True while its files may be in use and [#heldNow()] does not tell.
  boolean isOpening() {
    return opening;
  }

  /// To a client that has joined.
  HeldDisk held() {
    return Objects.requireNonNull(held);
  }

  /// Null if no client has it open. Returns once a disk that its last client has left is closed.
  @Nullable HeldDisk heldNow() {
    synchronized (closing) {
      return ended ? null : held;
    }
  }

  synchronized int clients() {
    return kept ? clients - 1 : clients;
  }

  synchronized boolean isKept() {
    return kept;
  }

  /// One that has joined is the server itself, in the place of a client that may come back.
  synchronized void keep(boolean now) {
    kept = now;
  }
}
