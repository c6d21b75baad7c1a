// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.dispatch;

import io.varve.api.ApiException;
import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Problem;
import io.varve.api.audit.AuditRecord;
import io.varve.api.run.Run;
import io.varve.ops.audit.AuditLog;
import io.varve.ops.auth.Caller;
import io.varve.ops.json.ApiJson;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/// Limits the processor time and the part of the audit log that each token uses. Other callers have
/// the rights of the server's user, and are not limited. `docs/http-api.md` states the limits.
/// Thread-safe.
public final class TokenLimits {
  static final long AUDIT_BYTES_PER_DAY = 64 << 20;
  private static final long DENIAL_BYTES_PER_DAY = 512 << 10;
  private static final long QUERY_MILLIS_PER_MINUTE = 30_000;
  private static final int CONCURRENT_QUERIES = 8;
  private static final long QUEUE_SECONDS = 30;

  /// Work that runs on the calling thread.
  public interface Work<T> {
    T run() throws IOException;
  }

  private final Budget audit;
  private final Budget denials;
  private final Budget queries;
  private final Work<Long> threadMillis;
  private final Map<String, Semaphore> slots = new ConcurrentHashMap<>();

  TokenLimits(InstantSource clock) {
    this(clock, TokenLimits::readThreadMillis);
  }

  /// @param threadMillis returns the processor time of the calling thread
  TokenLimits(InstantSource clock, Work<Long> threadMillis) {
    this.audit = new Budget(AUDIT_BYTES_PER_DAY, Duration.ofDays(1), clock);
    this.denials = new Budget(DENIAL_BYTES_PER_DAY, Duration.ofDays(1), clock);
    this.queries = new Budget(QUERY_MILLIS_PER_MINUTE, Duration.ofMinutes(1), clock);
    this.threadMillis = threadMillis;
  }

  /// Refuses an audited operation that could not be recorded, so that none runs without a record.
  void admit(Caller caller, Operation<?, ?> operation) {
    if (operation.audited()) {
      require(audit, caller, "has used its daily share of the audit log");
    }
  }

  /// Charges a record that is about to be written.
  ///
  /// @param started the request's start is recorded, so its outcome must be too
  /// @throws ApiException if it is one denial too many, and must not be written
  void charge(Caller caller, AuditRecord record, boolean started) {
    if (!caller.hasToken()) {
      return;
    }
    boolean denial = !started && record.outcome() == AuditRecord.Outcome.DENIED;
    if (denial) {
      require(denials, caller, "may not make this request, and has been denied too often");
    }
    (denial ? denials : audit).charge(caller.name(), AuditLog.sizeOf(record));
  }

  /// Charges the run that is stored with a record.
  void charge(Caller caller, Run run) {
    if (caller.hasToken()) {
      audit.charge(caller.name(), ApiJson.compact(run).length());
    }
  }

  /// Runs a handler. Queries, which every token may send, take turns and are metered.
  <T> T run(Caller caller, Operation<?, ?> operation, Work<T> handler) throws IOException {
    if (!caller.hasToken() || operation.permission() != Permission.VIEW) {
      return handler.run();
    }
    // Separate for each origin, or two hosts that forward to each other could deadlock.
    Semaphore slot =
        slots.computeIfAbsent(
            caller.name() + " " + caller.origin(), _ -> new Semaphore(CONCURRENT_QUERIES, true));
    try {
      if (!slot.tryAcquire(QUEUE_SECONDS, TimeUnit.SECONDS)) {
        throw exceeded(caller, "has too many queries in progress", QUEUE_SECONDS);
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException();
    }
    try {
      require(queries, caller, "has used its share of processor time");
      return metered(caller, handler);
    } finally {
      slot.release();
    }
  }

  /// Runs a part of a query, and charges its processor time.
  public <T> T metered(Caller caller, Work<T> work) throws IOException {
    if (!caller.hasToken()) {
      return work.run();
    }
    long before = threadMillis.run();
    try {
      return work.run();
    } finally {
      queries.charge(caller.name(), threadMillis.run() - before);
    }
  }

  /// `utime` and `stime` of proc_pid_stat(5), which count ticks of 10 ms. The packaged runtime has
  /// no `java.management`.
  static long readThreadMillis() throws IOException {
    String stat = Files.readString(Path.of("/proc/thread-self/stat"), StandardCharsets.ISO_8859_1);
    String[] afterName = stat.substring(stat.lastIndexOf(')') + 2).split(" ", -1);
    return 10 * (Long.parseLong(afterName[11]) + Long.parseLong(afterName[12]));
  }

  private static void require(Budget budget, Caller caller, String reason) {
    Duration delay = caller.hasToken() ? budget.delay(caller.name()) : Duration.ZERO;
    if (delay.isPositive()) {
      throw exceeded(caller, reason, delay.toSeconds() + 1);
    }
  }

  private static ApiException exceeded(Caller caller, String reason, long seconds) {
    return new ApiException(
        Problem.of(
            429,
            "too-many-requests",
            "the token '%s' %s".formatted(caller.name(), reason),
            "Retry in " + seconds + " s, or use another token."));
  }
}
