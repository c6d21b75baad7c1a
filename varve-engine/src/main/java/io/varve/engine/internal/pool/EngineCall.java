// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/// One call of the engine, with all that it calls in turn on its thread: what need not be found out
/// twice in it, and what its caller names.
///
/// A VM whose monitor hangs costs seconds each time that it is asked, and an operation that was cut
/// short on two disks asks more than once for each.
public final class EngineCall {
  private static final ScopedValue<EngineCall> NOW = ScopedValue.newInstance();

  /// What is going on in [#asOneLook].
  ///
  /// @param begun when it began
  /// @param since when the last lock was taken in it: what others had changed is to be read then
  private record Look(long begun, AtomicLong since) {}

  private static final ScopedValue<Look> LOOK = ScopedValue.newInstance();

  /// Rows count as read now for so long: others may change them.
  private static final long RECENT = Duration.ofMillis(50).toNanos();

  private final @Nullable Set<Object> named;
  private final Map<String, VmException> silent;
  private final Map<Object, VarveException> unfinished;

  private final AtomicReference<@Nullable VarveException> lostLock;

  private EngineCall(
      @Nullable Set<Object> named,
      Map<String, VmException> silent,
      Map<Object, VarveException> unfinished,
      AtomicReference<@Nullable VarveException> lostLock) {
    this.lostLock = lostLock;
    this.named = named;
    this.silent = silent;
    this.unfinished = unfinished;
  }

  private static EngineCall now() {
    return NOW.isBound()
        ? NOW.get()
        : new EngineCall(
            null, new ConcurrentHashMap<>(), new ConcurrentHashMap<>(), new AtomicReference<>());
  }

  /// Runs a call; one within another is part of that.
  static <T> T run(Problems.Body<T> body) throws IOException {
    return NOW.isBound() ? body.run() : ScopedValue.where(NOW, now()).call(() -> outermost(body));
  }

  /// A lost lock shows as any kind of I/O error, so it takes the place of the failure.
  private static <T> T outermost(Problems.Body<T> body) throws IOException {
    try {
      return body.run();
    } catch (IOException | RuntimeException e) {
      VarveException lost = NOW.get().lostLock.get();
      if (lost == null) {
        throw e;
      }
      throw new StoreException(lost.code(), lost.reason(), lost.cure(), e);
    }
  }

  /// Runs a part of a call that may come across what others have begun.
  ///
  /// @param subjects the ids of the disks, and the names of the VMs, that the caller means
  public static <T> T naming(Set<Object> subjects, Problems.Body<T> body) throws IOException {
    EngineCall outer = now();
    EngineCall inner =
        new EngineCall(Set.copyOf(subjects), outer.silent, outer.unfinished, outer.lostLock);
    return ScopedValue.where(NOW, inner).call(body::run);
  }

  /// Runs what asks for many rows. Those that it has read count as read for a moment, as within one
  /// transaction. An operation that has the locks of its disks loses nothing by that: no other
  /// program changes the rows of these disks. One within another is part of that.
  public static <T> T asOneLook(Problems.Body<T> body) throws IOException {
    if (LOOK.isBound()) {
      return body.run();
    }
    long now = System.nanoTime();
    return ScopedValue.where(LOOK, new Look(now, new AtomicLong(now))).call(body::run);
  }

  /// What the last holder of a lock has written is to be read.
  static void gotLock() {
    if (LOOK.isBound()) {
      LOOK.get().since.set(System.nanoTime());
    }
  }

  /// Makes the next read see what other processes have committed until now.
  public static void expireReads() {
    gotLock();
  }

  /// True if what was read at that time counts as read now.
  ///
  /// @param nanos as [System#nanoTime] tells them
  public static boolean isRecent(long nanos) {
    return LOOK.isBound() && isRecent(nanos, LOOK.get().since.get());
  }

  /// As [#isRecent], for what no lock protects: it is read once in a look.
  public static boolean isOfThisLook(long nanos) {
    return LOOK.isBound() && isRecent(nanos, LOOK.get().begun);
  }

  private static boolean isRecent(long nanos, long since) {
    return nanos - since > 0 && System.nanoTime() - nanos < RECENT;
  }

  /// Records that a lock was lost, so that the rest of this call changes nothing.
  static void lostLock(VarveException failure) {
    now().lostLock.set(failure);
  }

  static void requireNoLostLock() {
    VarveException lost = NOW.isBound() ? NOW.get().lostLock.get() : null;
    if (lost != null) {
      throw new StoreException(lost.code(), lost.reason(), lost.cure(), lost.getCause());
    }
  }

  /// True if the caller means this disk or VM, or whatever there is.
  public static boolean means(Object subject) {
    Set<Object> named = now().named;
    return named == null || named.contains(subject);
  }

  /// Why a VM could not be reached before in this call.
  public static @Nullable VmException silent(String address) {
    return now().silent.get(address);
  }

  public static void isSilent(String address, VmException why) {
    now().silent.put(address, why);
  }

  /// An operation was cut short, and could not be dealt with in this call.
  ///
  /// @param subject the id of its disk, or the name of its VM
  public static void isUnfinished(Object subject, VarveException why) {
    now().unfinished.put(subject, why);
  }

  /// What to tell of a disk or a VM on which an operation is not finished; null for any other.
  public static @Nullable String unfinished(Object subject) {
    VarveException why = now().unfinished.get(subject);
    return why == null
        ? null
        : "an interrupted operation has not been completed yet: " + why.reason();
  }

  /// What finishes that operation; null where nobody can tell.
  public static @Nullable String cure(Object subject) {
    VarveException why = now().unfinished.get(subject);
    return why == null || why.cure().isEmpty() ? null : why.cure();
  }
}
