// SPDX-License-Identifier: Apache-2.0
package io.varve.server.etcd;

import io.varve.ops.json.ApiJson;
import io.varve.server.tls.ServerTrust;
import java.io.Closeable;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.time.Duration;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/// Sends requests to whichever etcd member has a quorum. Thread-safe.
public final class EtcdGateway implements Closeable {
  /// Long enough for an election, and for one member that does not answer.
  public static final Duration PATIENCE = Duration.ofSeconds(5);

  private static final Duration ATTEMPT = Duration.ofSeconds(2);

  /// A write waits for the disks of a majority. etcd itself gives up after seven seconds.
  private static final Duration WRITE = Duration.ofSeconds(8);

  private static final Duration BETWEEN_ROUNDS = Duration.ofMillis(100);
  private static final int MAX_IDLE = 4;
  private static final int MAX_REASONS = 5;

  /// A linearizable read of a key that does not exist.
  private static final JsonNode PROBE = ApiJson.tree(Map.of("key", "AA=="));

  private final Supplier<List<URI>> endpoints;
  private final ServerTrust trust;
  private final Deque<EtcdConnection> idle = new ConcurrentLinkedDeque<>();
  private final Set<EtcdConnection> open = ConcurrentHashMap.newKeySet();
  private volatile @Nullable URI preferred;
  private volatile boolean closed;

  /// @param endpoints the most promising first; never empty
  public EtcdGateway(Supplier<List<URI>> endpoints, ServerTrust trust) {
    this.endpoints = endpoints;
    this.trust = trust;
  }

  /// Tries this endpoint first from now on, until it fails.
  public void prefer(URI endpoint) {
    preferred = endpoint;
  }

  /// The current revision of the whole store. Success proves a quorum.
  public long revision(Duration patience) throws IOException {
    return read("kv/range", PROBE, patience).at("/header/revision").asLong(0);
  }

  /// The errors and alarms that a member reports. Fails unless it also serves a linearizable read.
  public List<String> errors(Duration patience) throws IOException {
    revision(patience);
    return read("maintenance/status", ApiJson.tree(Map.of()), patience)
        .path("errors")
        .valueStream()
        .map(error -> error.asString().strip())
        .toList();
  }

  /// Sends a request that is harmless to repeat.
  JsonNode read(String path, JsonNode body, Duration patience) throws IOException {
    Answer answer = firstAnswer(path, body, patience);
    release(answer.connection());
    return answer.json();
  }

  /// Sends a request once, to a member that has just proved its quorum. So a request is rarely left
  /// in doubt, and the member has applied all earlier changes.
  JsonNode once(String path, JsonNode body) throws IOException {
    EtcdConnection connection = firstAnswer("kv/range", PROBE, PATIENCE).connection();
    try {
      JsonNode json = connection.post(path, body, WRITE);
      release(connection);
      return json;
    } catch (IOException e) {
      discard(connection);
      throw new IOException(reason(connection.endpoint(), e), e);
    }
  }

  private record Answer(EtcdConnection connection, JsonNode json) {}

  private Answer firstAnswer(String path, JsonNode body, Duration patience) throws IOException {
    long start = System.nanoTime();
    Map<URI, String> failures = new LinkedHashMap<>();
    for (int attempt = 1; ; attempt++) {
      List<URI> all = endpoints.get();
      URI known = preferred;
      int index = known == null ? 0 : Math.max(0, all.indexOf(known));
      URI endpoint = all.get(index);
      EtcdConnection connection = acquire(endpoint);
      try {
        return new Answer(connection, connection.post(path, body, ATTEMPT));
      } catch (IOException e) {
        discard(connection);
        failures.put(endpoint, reason(endpoint, e));
        preferred = all.get((index + 1) % all.size());
        if (closed || System.nanoTime() - start > patience.toNanos()) {
          throw new IOException(
              failures.values().stream().limit(MAX_REASONS).collect(Collectors.joining("; ")), e);
        }
        if (attempt % all.size() == 0) {
          LockSupport.parkNanos(BETWEEN_ROUNDS.toNanos());
        }
      }
    }
  }

  private static String reason(URI endpoint, IOException e) {
    String text =
        e instanceof SocketTimeoutException ? "no answer" : String.valueOf(e.getMessage());
    return endpoint.getRawAuthority() + ": " + text.replace("etcdserver: ", "");
  }

  private EtcdConnection acquire(URI endpoint) throws IOException {
    for (EtcdConnection each; (each = idle.poll()) != null; discard(each)) {
      if (each.endpoint().equals(endpoint)) {
        return each;
      }
    }
    EtcdConnection connection = new EtcdConnection(endpoint, trust);
    open.add(connection);
    if (closed) {
      discard(connection);
      throw new IOException("this host has stopped taking part");
    }
    return connection;
  }

  private void release(EtcdConnection connection) {
    if (idle.size() < MAX_IDLE) {
      idle.push(connection);
    } else {
      discard(connection);
    }
  }

  private void discard(EtcdConnection connection) {
    open.remove(connection);
    connection.close();
  }

  /// Running requests fail at once.
  @Override
  public void close() {
    closed = true;
    open.forEach(this::discard);
  }
}
