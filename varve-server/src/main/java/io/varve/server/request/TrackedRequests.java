// SPDX-License-Identifier: Apache-2.0
package io.varve.server.request;

import io.varve.api.ApiException;
import io.varve.api.Operation;
import io.varve.api.Permission;
import io.varve.api.Problem;
import io.varve.api.Response;
import io.varve.api.operation.OperationStatus;
import io.varve.api.operation.OperationStatus.State;
import io.varve.api.operation.TrackingOperations;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.Sha256;
import io.varve.ops.auth.Caller;
import io.varve.ops.dispatch.Dispatcher;
import io.varve.ops.json.ApiJson;
import io.varve.ops.json.Outcome;
import io.varve.ops.json.RecordFields;
import io.varve.ops.json.RequestNames;
import io.varve.server.runtime.ServerLog;
import java.io.IOException;
import java.lang.reflect.RecordComponent;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Runs requests on their own threads, and keeps their outcomes. Thread-safe.
///
/// One mechanism serves `Prefer: respond-async` and `Idempotency-Key`: the ID of a request with a
/// key is derived from the key, so a retry finds the first attempt. A request that changes
/// something is stored before it runs and again before its outcome is shown. A stored request
/// without an outcome was interrupted, and is never run again.
public final class TrackedRequests implements AutoCloseable {
  public static final Duration RETENTION = Duration.ofHours(24);

  /// Running requests of one caller that may outlive their connections.
  private static final int MAX_RUNNING = 64;

  /// One caller's outcomes of requests that only read. Beyond this, the oldest are dropped.
  private static final long MAX_UNSTORED_BYTES = 8 << 20;

  /// One token's stored outcomes. Beyond this, new requests are refused: dropping an outcome would
  /// let a retry run twice.
  private static final long MAX_STORED_BYTES = 32 << 20;

  /// The results in one list.
  private static final long MAX_LISTED_BYTES = 1 << 20;

  private static final int MAX_LISTED = 1000;

  private static final Problem INTERRUPTED =
      Problem.of(
          409,
          "interrupted",
          "the server stopped during this request, which may or may not have taken effect",
          "Check the result before you send a new request. Upkeep resumes the jobs that it"
              + " queued; to see them: varve job list");

  /// @param repeated true if an earlier request with the same key is returned instead
  public record Submission(TrackedRequest request, boolean repeated) {}

  private final Dispatcher dispatcher;
  private final RequestStore store;
  private final InstantSource clock;

  /// Oldest first; null until the first use. Guarded by this.
  private @Nullable Map<String, TrackedRequest> requests;

  private volatile boolean closed;

  public TrackedRequests(Dispatcher dispatcher, Path home, InstantSource clock, ServerLog log) {
    this.dispatcher = dispatcher;
    this.store = new RequestStore(home, log);
    this.clock = clock;
  }

  public void register(Handlers handlers) {
    handlers.add(TrackingOperations.LIST, (_, context) -> ActiveRuns.addTo(list(context), context));
    handlers.add(
        TrackingOperations.SHOW,
        (request, context) -> {
          TrackedRequest tracked = find(request.operation(), context.caller());
          return tracked == null
              ? ActiveRuns.require(request.operation(), context)
              : tracked.status();
        });
    handlers.add(
        TrackingOperations.CANCEL,
        (request, context) -> {
          TrackedRequest tracked = find(request.operation(), context.caller());
          if (tracked == null) {
            return ActiveRuns.cancel(request.operation(), context);
          }
          tracked.cancel();
          return tracked.status();
        });
  }

  /// Starts a request that the caller is authorized for, unless it has used the key before.
  ///
  /// @param key an idempotency key, or null
  /// @param async the client will not wait. Without this and without a key, the caller must
  ///   [#forget] the request
  /// @throws ApiException if the key belongs to another request, or the caller has reached a limit
  public <Q extends Record> Submission submit(
      Operation<Q, ?> operation, Q request, Caller caller, @Nullable String key, boolean async)
      throws IOException {
    String owner = owner(caller);
    String id = key == null ? UUID.randomUUID().toString() : idOf(caller, key);
    String digest = Sha256.hex(operation.id() + ApiJson.compact(request));
    RequestRecord record = new RequestRecord(owner, digest, running(id, operation, request));
    TrackedRequest tracked =
        new TrackedRequest(record, operation.audited() && (async || key != null));
    synchronized (this) {
      Map<String, TrackedRequest> all = requests();
      TrackedRequest earlier = all.get(id);
      if (earlier != null) {
        requireSame(earlier, digest);
        return new Submission(earlier, true);
      }
      boolean limited = tracked.isStored() && caller.hasToken();
      if (async || limited) {
        requireRoom(all, owner);
      }
      if (limited) {
        requireStorage(all, owner);
      }
      all.put(id, tracked);
    }
    try {
      if (tracked.isStored()) {
        store.create(record);
      }
      Thread.ofPlatform()
          .daemon()
          .name("request")
          .start(() -> run(operation, request, caller, tracked));
    } catch (IOException | RuntimeException | OutOfMemoryError e) {
      forget(tracked);
      tracked.end(tracked.status(State.FAILED, clock.instant(), null, Problems.of(e)));
      throw e;
    }
    return new Submission(tracked, false);
  }

  /// A token that is created again under its old name, with fewer rights, is another owner.
  private static String owner(Caller caller) {
    return "%s %s %s %s"
        .formatted(caller.channel(), caller.name(), caller.role(), new TreeSet<>(caller.pools()));
  }

  /// A forwarded request keeps its ID, which connects the audit records of both hosts.
  private static String idOf(Caller caller, String key) {
    if (caller.origin() != null
        && key.matches("\\p{XDigit}{8}(-\\p{XDigit}{4}){3}-\\p{XDigit}{12}")) {
      return key;
    }
    String hex = Sha256.hex(owner(caller) + "\n" + key);
    return new UUID(
            HexFormat.fromHexDigitsToLong(hex, 0, 16), HexFormat.fromHexDigitsToLong(hex, 16, 32))
        .toString();
  }

  private OperationStatus running(String id, Operation<?, ?> operation, Record request) {
    Record named = RequestNames.withoutIds(request);
    List<String> command = new ArrayList<>(List.of(operation.id()));
    for (RecordComponent field : request.getClass().getRecordComponents()) {
      if (operation.inPath(field.getName())) {
        command.add(Objects.toString(RecordFields.value(named, field), Operation.ANY_POOL));
      }
    }
    return new OperationStatus(
        id, command, State.RUNNING, "", 0, 0, clock.instant(), null, null, null, null, List.of());
  }

  private static void requireSame(TrackedRequest earlier, String digest) {
    if (!earlier.digest().equals(digest)) {
      throw new ApiException(
          Problem.of(
              422,
              "idempotency-key-reused",
              "this Idempotency-Key was used for a different request",
              "Use a new key for each new request."));
    }
  }

  private static void requireRoom(Map<String, TrackedRequest> all, String owner) {
    long running =
        all.values().stream()
            .filter(each -> !each.hasEnded() && each.owner().equals(owner))
            .count();
    if (running >= MAX_RUNNING) {
      throw new ApiException(
          Problem.of(
              503,
              "busy",
              running + " operations are already running",
              "Wait until some have finished."));
    }
  }

  private static void requireStorage(Map<String, TrackedRequest> all, String owner) {
    long bytes =
        all.values().stream()
            .filter(each -> each.isStored() && each.owner().equals(owner))
            .mapToLong(TrackedRequest::bytes)
            .sum();
    if (bytes >= MAX_STORED_BYTES) {
      throw new ApiException(
          Problem.of(
              429,
              "too-many-requests",
              "this token has too many stored outcomes",
              "Retry when some are 24 hours old, or use another token."));
    }
  }

  private <Q extends Record> void run(
      Operation<Q, ?> operation, Q request, Caller caller, TrackedRequest tracked) {
    try {
      Response<?> response = dispatcher.dispatch(operation, request, caller, tracked.id(), tracked);
      end(tracked, State.DONE, response.result(), Outcome.of(request, response).problem());
    } catch (RuntimeException | Error e) {
      if (closed) {
        end(tracked, State.INTERRUPTED, null, INTERRUPTED);
      } else {
        end(
            tracked,
            tracked.isCancelled() || Problems.of(e).code().equals("cancelled")
                ? State.CANCELLED
                : State.FAILED,
            null,
            Problems.of(e));
      }
    }
  }

  private void end(
      TrackedRequest tracked, State state, @Nullable Object result, @Nullable Problem problem) {
    Instant now = clock.instant();
    if (tracked.isStored()) {
      try {
        OperationStatus outcome = tracked.status(state, now, result, problem);
        store.update(new RequestRecord(tracked.owner(), tracked.digest(), outcome));
      } catch (IOException e) {
        tracked.warning(
            "the outcome cannot be stored, so after a restart this request counts as interrupted: "
                + Problems.of(e).detail());
      }
    }
    tracked.end(tracked.status(state, now, result, problem));
  }

  /// Drops a request that nobody will ask for.
  public synchronized void forget(TrackedRequest request) {
    if (requests != null) {
      requests.remove(request.id());
    }
  }

  private synchronized List<OperationStatus> list(OperationContext context) throws IOException {
    List<TrackedRequest> visible =
        requests().values().stream().filter(visibleTo(context.caller())).toList();
    List<OperationStatus> listed = new ArrayList<>();
    long bytes = 0;
    for (TrackedRequest request : visible.reversed()) {
      if (listed.size() >= MAX_LISTED && request.hasEnded()) {
        continue;
      }
      OperationStatus status = request.status();
      if (status.result() == null || bytes + request.bytes() <= MAX_LISTED_BYTES) {
        bytes += request.bytes();
        listed.add(status);
      } else {
        context.warn("some results are left out; read them with GET /api/v1/operations/ID");
        listed.add(request.statusWithoutResult());
      }
    }
    return List.copyOf(listed.reversed());
  }

  private synchronized @Nullable TrackedRequest find(String id, Caller caller) throws IOException {
    TrackedRequest request = requests().get(id);
    return request != null && visibleTo(caller).test(request) ? request : null;
  }

  private static Predicate<TrackedRequest> visibleTo(Caller caller) {
    String owner = owner(caller);
    return request -> caller.has(Permission.ADMINISTER) || request.owner().equals(owner);
  }

  /// Loads the stored requests on first use, and drops those that have expired.
  private synchronized Map<String, TrackedRequest> requests() throws IOException {
    if (requests == null) {
      Map<String, TrackedRequest> loaded = new LinkedHashMap<>();
      for (RequestRecord record : store.load()) {
        TrackedRequest request = new TrackedRequest(record, true);
        if (!request.hasEnded()) {
          end(request, State.INTERRUPTED, null, INTERRUPTED);
        }
        loaded.put(request.id(), request);
      }
      requests = loaded;
    }
    Instant oldest = clock.instant().minus(RETENTION);
    Map<String, Long> unstored = new HashMap<>();
    for (TrackedRequest request : List.copyOf(requests.values()).reversed()) {
      Instant ended = request.status().ended();
      // Only newer outcomes count, so that a single large one can still be fetched.
      long bytes = request.bytes();
      boolean displaced =
          !request.isStored()
              && unstored.merge(request.owner(), bytes, Long::sum) - bytes >= MAX_UNSTORED_BYTES;
      if (ended != null && (ended.isBefore(oldest) || displaced)) {
        requests.remove(request.id());
        if (request.isStored()) {
          store.delete(request.id());
        }
      }
    }
    return requests;
  }

  /// Asks running requests to stop, and does not wait: guests are waiting for the next server.
  @Override
  public synchronized void close() {
    closed = true;
    if (requests != null) {
      requests.values().forEach(TrackedRequest::cancel);
    }
  }
}
