// SPDX-License-Identifier: Apache-2.0
package io.varve.server.cluster;

import io.varve.api.cluster.ClusterOperations;
import io.varve.api.cluster.StoreReply;
import io.varve.api.cluster.StoreRequest;
import io.varve.ops.Handler;
import io.varve.ops.Handlers;
import io.varve.ops.cluster.ClusterStore;
import io.varve.ops.token.TokenHandlers;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The handlers of [ClusterOperations] that need a server.
final class ClusterHandlers {
  private ClusterHandlers() {}

  static void register(Handlers handlers, ServerMembership membership) {
    // One change of this host's membership at a time.
    Object changing = new Object();
    handlers.add(
        ClusterOperations.CREATE,
        exclusive(
            changing, (request, context) -> new Founding(membership, context).create(request)));
    handlers.add(
        ClusterOperations.REBUILD,
        exclusive(
            changing, (request, context) -> new Founding(membership, context).rebuild(request)));
    handlers.add(
        ClusterOperations.JOIN,
        exclusive(changing, (request, context) -> new Joining(membership, context).join(request)));
    handlers.add(
        ClusterOperations.LEAVE,
        exclusive(changing, (request, context) -> new Leaving(membership, context).leave(request)));
    handlers.add(
        ClusterOperations.REMOVE,
        (request, context) -> new Leaving(membership, context).remove(request));
    handlers.add(
        ClusterOperations.CREATE_TOKEN,
        (request, context) ->
            membership
                .requireNode()
                .admissions()
                .invite(expiry(request.expires(), context.clock().instant()), request.witness()));
    handlers.add(
        ClusterOperations.STORE, (request, _) -> access(membership.requireNode().store(), request));
    handlers.add(
        ClusterOperations.MARK,
        (request, _) -> {
          membership
              .requireNode()
              .setMaintenance(UUID.fromString(request.member()), request.maintenance());
          return applied(true);
        });
  }

  private static <Q extends Record, R> Handler<Q, R> exclusive(Object lock, Handler<Q, R> handler) {
    return (request, context) -> {
      synchronized (lock) {
        return handler.handle(request, context);
      }
    };
  }

  static Instant expiry(@Nullable String text, Instant now) {
    return text == null
        ? now.plus(Admissions.DEFAULT_LIFETIME).truncatedTo(ChronoUnit.MILLIS)
        : TokenHandlers.future(text, now);
  }

  private static StoreReply access(ClusterStore store, StoreRequest request) {
    String key = request.key();
    Long revision = request.revision();
    return switch (request.call()) {
      case GET -> found(store.get(key).stream());
      case LIST -> found(store.list(key).stream());
      case DELETE ->
          applied(revision == null ? store.delete(key) : store.compareAndDelete(key, revision));
      case PUT -> {
        String value = Objects.requireNonNullElse(request.value(), "");
        ClusterStore.Lifetime lifetime =
            request.leased() ? ClusterStore.Lifetime.LEASE : ClusterStore.Lifetime.PERMANENT;
        if (revision != null) {
          yield applied(store.compareAndSet(key, revision, value, lifetime));
        }
        store.put(key, value, lifetime);
        yield applied(true);
      }
    };
  }

  private static StoreReply found(Stream<ClusterStore.Entry> entries) {
    return new StoreReply(
        true,
        entries
            .map(each -> new StoreReply.Item(each.key(), each.value(), each.revision()))
            .toList());
  }

  private static StoreReply applied(boolean applied) {
    return new StoreReply(applied, List.of());
  }
}
