// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.vm.NoAnswerException;
import io.varve.engine.vm.VmException;
import io.varve.ffi.libvirt.LibvirtException;
import java.time.Duration;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/// Waits for a libvirt daemon, and not without end. A call of libvirt's library comes back when the
/// daemon has answered. So each runs on another thread, and while it takes long the daemon is asked
/// for a sign of life by another connection.
///
/// A call that is given up stays on its thread, which does not keep the program from ending. Its
/// connection is not used again.
final class Daemon {
  /// How long a daemon is waited for.
  ///
  /// @param sign it answers a new client by then, unless it hangs
  /// @param order an order to a VM is carried out by then, unless the VM hangs
  record Patience(Duration sign, Duration order) {
    static final Patience USUAL = new Patience(Duration.ofSeconds(15), Duration.ofMinutes(10));

    /// For orders that write the memory of a guest, which may take hours.
    static final Duration WITHOUT_END = Duration.ofDays(365);
  }

  /// A call of libvirt's library, or several.
  interface Call<T> {
    T run() throws VmException, LibvirtException;
  }

  static final Executor THREADS =
      Executors.newCachedThreadPool(Thread.ofPlatform().daemon().name("libvirt").factory());

  private final String uri;
  private final Patience patience;
  private final Call<?> sign;
  private volatile boolean lost;

  /// @param sign connects anew and ends the connection
  Daemon(String uri, Patience patience, Call<?> sign) {
    this.uri = uri;
    this.patience = patience;
    this.sign = sign;
  }

  String uri() {
    return uri;
  }

  /// True if a call was given up.
  boolean isLost() {
    return lost;
  }

  <T> T answer(Call<T> call) throws VmException, LibvirtException {
    return answer(call, patience.order);
  }

  /// @throws NoAnswerException if the daemon hangs, or the call takes longer
  <T> T answer(Call<T> call, Duration longest) throws VmException, LibvirtException {
    if (lost) {
      throw hangs();
    }
    FutureTask<T> task = start(call);
    for (Duration waited = Duration.ZERO; true; waited = waited.plus(patience.sign)) {
      try {
        return get(task);
      } catch (TimeoutException _) {
        if (!isAlive()) {
          lost = true;
          throw hangs();
        }
        if (waited.compareTo(longest) >= 0) {
          lost = true;
          throw new NoAnswerException(
              "libvirt has not finished a request in " + longest.toMinutes() + " minutes",
              "Check whether the VM hangs (virsh domjobinfo), and stop it if it does.",
              null);
        }
      }
    }
  }

  NoAnswerException hangs() {
    return new NoAnswerException(
        "libvirt does not answer at " + uri,
        "Restart its daemon (systemctl restart libvirtd, or virtqemud). VMs keep running.",
        null);
  }

  private boolean isAlive() throws VmException {
    try {
      get(start(sign));
      return true;
    } catch (TimeoutException _) {
      return false;
    } catch (LibvirtException _) {
      // That is an answer, too.
      return true;
    }
  }

  private static <T> FutureTask<T> start(Call<T> call) {
    FutureTask<T> task = new FutureTask<>(call::run);
    THREADS.execute(task);
    return task;
  }

  private <T> T get(FutureTask<T> task) throws TimeoutException, VmException, LibvirtException {
    try {
      return task.get(patience.sign.toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      lost = true;
      throw new NoAnswerException("interrupted while waiting for libvirt", e);
    } catch (ExecutionException e) {
      switch (e.getCause()) {
        case VmException vm -> throw vm;
        case LibvirtException libvirt -> throw libvirt;
        case RuntimeException runtime -> throw runtime;
        case Error error -> throw error;
        case null, default -> throw new IllegalStateException(e);
      }
    }
  }
}
