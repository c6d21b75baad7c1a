// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import io.varve.engine.file.HangGuard;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/// State scoped to one engine call and the calls nested in it: cached results, and the disks and
/// VMs that the caller named.
///
/// For example, each attempt to reach a hung monitor takes seconds, and recovery would otherwise
/// make several attempts for each disk.
public final class EngineCall {
  /// The beginning of each result of [#unfinished].
  public static final String UNFINISHED = "an interrupted operation has not been completed yet: ";

  private static final ScopedValue<EngineCall> NOW = ScopedValue.newInstance();

  /// The scope of [#withCachedRows].
  ///
  /// @param since when it last acquired a lock, which invalidates earlier reads
  private record ReadScope(AtomicLong since) {}

  private static final ScopedValue<ReadScope> READ_SCOPE = ScopedValue.newInstance();

  /// How long cached rows are reused. Other processes may change them.
  private static final long RECENT = Duration.ofMillis(50).toNanos();

  private final @Nullable Set<Object> named;
  private final Map<String, VmException> silent;
  private final Map<Object, VarveException> unfinished;

  private final AtomicReference<@Nullable VarveException> lostLock;
  private final CommandCache cache;
  private final long begun = System.nanoTime();

  private EngineCall(
      @Nullable Set<Object> named,
      Map<String, VmException> silent,
      Map<Object, VarveException> unfinished,
      AtomicReference<@Nullable VarveException> lostLock,
      CommandCache cache) {
    this.cache = cache;
    this.lostLock = lostLock;
    this.named = named;
    this.silent = silent;
    this.unfinished = unfinished;
  }

  private static EngineCall now() {
    return NOW.isBound()
        ? NOW.get()
        : new EngineCall(
            null,
            new ConcurrentHashMap<>(),
            new ConcurrentHashMap<>(),
            new AtomicReference<>(),
            new CommandCache());
  }

  static CommandCache cache() {
    return now().cache;
  }

  /// Runs a call, or joins the enclosing one.
  static <T> T run(Problems.Body<T> body) throws IOException {
    return NOW.isBound() ? body.run() : ScopedValue.where(NOW, now()).call(() -> outermost(body));
  }

  /// A lost lock can cause any I/O error, so it is reported instead of that error.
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

  /// Makes a body join this call in whichever thread runs it.
  static <T> Problems.Body<T> inheriting(Problems.Body<T> body) {
    EngineCall call = now();
    return () -> ScopedValue.where(NOW, call).call(body::run);
  }

  /// Runs part of a call that may encounter other interrupted operations.
  ///
  /// @param subjects the disk IDs and VM names that the caller named
  public static <T> T naming(Set<Object> subjects, Problems.Body<T> body) throws IOException {
    EngineCall outer = now();
    EngineCall inner =
        new EngineCall(
            Set.copyOf(subjects), outer.silent, outer.unfinished, outer.lostLock, outer.cache);
    return ScopedValue.where(NOW, inner).call(body::run);
  }

  /// Runs a body that reads many rows, and lets it reuse them briefly without rereading the log.
  /// This is safe for an operation that has locked its disks, because no other process changes
  /// their rows. Nested calls share the outer scope.
  public static <T> T withCachedRows(Problems.Body<T> body) throws IOException {
    if (READ_SCOPE.isBound()) {
      return body.run();
    }
    long now = System.nanoTime();
    return ScopedValue.where(READ_SCOPE, new ReadScope(new AtomicLong(now))).call(body::run);
  }

  /// Invalidates cached rows, which the lock's previous holder may have changed.
  static void gotLock() {
    if (READ_SCOPE.isBound()) {
      READ_SCOPE.get().since.set(System.nanoTime());
    }
  }

  /// Makes the next read see what other processes have committed until now.
  public static void expireReads() {
    gotLock();
  }

  /// True if a read made at this time can be reused.
  ///
  /// @param nanos a value of [System#nanoTime]
  public static boolean isRecent(long nanos) {
    return READ_SCOPE.isBound() && isRecent(nanos, READ_SCOPE.get().since.get());
  }

  /// Like [#isRecent], for data that no lock protects. It is reused within the whole call.
  public static boolean isOfThisCall(long nanos) {
    return NOW.isBound() && isRecent(nanos, NOW.get().begun);
  }

  private static boolean isRecent(long nanos, long since) {
    return nanos - since > 0 && System.nanoTime() - nanos < RECENT;
  }

  /// Records that a lock was lost, so that the rest of this call changes nothing.
  static void lostLock(VarveException failure) {
    now().lostLock.set(failure);
  }

  static void requireNoLostLock() {
    HangGuard.requireAwaited();
    VarveException lost = NOW.isBound() ? NOW.get().lostLock.get() : null;
    if (lost != null) {
      throw new StoreException(lost.code(), lost.reason(), lost.cure(), lost.getCause());
    }
  }

  /// True if the caller named this disk or VM, or did not restrict the call.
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

  /// Records that this call could not recover an interrupted operation.
  ///
  /// @param subject its disk's ID or its VM's name
  public static void isUnfinished(Object subject, VarveException why) {
    now().unfinished.put(subject, why);
  }

  /// Records that the interrupted operations on a VM have been recovered.
  public static void isFinished(String vm) {
    now().unfinished.remove(vm);
  }

  /// Describes the unrecovered operation on a disk or VM, or returns null.
  public static @Nullable String unfinished(Object subject) {
    VarveException why = now().unfinished.get(subject);
    return why == null ? null : UNFINISHED + why.reason();
  }

  /// The fix for that operation, or null if none is known.
  public static @Nullable String cure(Object subject) {
    VarveException why = now().unfinished.get(subject);
    return why == null || why.cure().isEmpty() ? null : why.cure();
  }
}
