// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.ffi.ipc.EventFd;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// The settings of one queue, and its thread while it runs. The connection's thread uses it. Each
/// setter pauses the queue.
final class Virtqueue implements AutoCloseable {
  /// The settings that all queues share.
  ///
  /// @param dirtyLog null unless writes are to be logged
  record Shared(
      Features features,
      GuestMemory memory,
      @Nullable DirtyLog dirtyLog,
      @Nullable InflightArea inflight) {}

  /// Everything that a queue's thread needs. Its descriptors and memory outlive the thread.
  ///
  /// @param base the index in the available ring at which to start
  record Settings(
      int index,
      int size,
      int base,
      RingAddresses addresses,
      EventFd kick,
      @Nullable EventFd call,
      @Nullable EventFd error,
      Shared shared) {}

  private final int index;
  private final Session session;
  private int size;
  private int base;
  private boolean enabled;
  private @Nullable RingAddresses addresses;
  private @Nullable EventFd kick;
  private @Nullable EventFd call;
  private @Nullable EventFd error;
  private @Nullable QueueThread thread;

  Virtqueue(int index, Session session) {
    this.index = index;
    this.session = session;
  }

  boolean isRunning() {
    return thread != null;
  }

  void startIfReady(Shared shared) throws IOException {
    if (thread == null
        && kick != null
        && addresses != null
        && (enabled || shared.features.ringsStartEnabled())) {
      thread =
          QueueThread.start(
              new Settings(index, size, base, addresses, kick, call, error, shared), session);
    }
  }

  /// Waits for the requests that the device is working on. Others resume at the next start.
  void pause() {
    end(QueueThread.Ending.PAUSE);
  }

  private void end(QueueThread.Ending ending) {
    if (thread != null) {
      base = thread.end(ending);
      thread = null;
    }
  }

  /// Completes all requests, and returns the index at which the ring would continue.
  int stop() {
    end(QueueThread.Ending.STOP);
    kick = replace(kick, null);
    return base;
  }

  void setSize(int entries) {
    pause();
    size = entries;
  }

  void setBase(int availableIndex) {
    pause();
    base = availableIndex & SplitRing.INDEX_MASK;
  }

  void setAddresses(RingAddresses next) {
    pause();
    addresses = next;
  }

  void setEnabled(boolean next) {
    if (!next) {
      // QEMU disables a ring before it stops it.
      end(QueueThread.Ending.STOP);
    }
    enabled = next;
  }

  void setKick(EventFd next) {
    kick = replace(kick, next);
  }

  void setCall(@Nullable EventFd next) {
    call = replace(call, next);
  }

  void setError(@Nullable EventFd next) {
    error = replace(error, next);
  }

  private @Nullable EventFd replace(@Nullable EventFd old, @Nullable EventFd next) {
    pause();
    if (old != null) {
      old.close();
    }
    return next;
  }

  @Override
  public void close() {
    kick = replace(kick, null);
    setCall(null);
    setError(null);
  }
}
