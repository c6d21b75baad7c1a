// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.token;

import io.varve.api.ApiException;
import io.varve.api.Role;
import io.varve.api.token.CreateToken;
import io.varve.api.token.IssuedToken;
import io.varve.api.token.Token;
import io.varve.api.token.TokenOperations;
import io.varve.engine.text.PointInTime;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.Member;
import java.io.IOException;
import java.time.Instant;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The handlers of [TokenOperations].
public final class TokenHandlers {
  private TokenHandlers() {}

  public static void register(Handlers handlers) {
    handlers.add(TokenOperations.CREATE, TokenHandlers::create);
    handlers.add(TokenOperations.LIST, (_, context) -> list(context));
    handlers.add(
        TokenOperations.REVOKE,
        (request, context) -> {
          ClusterTokens shared = shared(context);
          return shared == null
              ? new TokenStore(context.home()).revoke(request.name())
              : shared.revoke(request.name());
        });
  }

  /// Null on a single host, and on a witness, which has tokens of its own.
  private static @Nullable ClusterTokens shared(OperationContext context) {
    Cluster cluster = context.cluster().orElse(null);
    if (cluster == null
        || cluster.recentView().find(cluster.hostId()).filter(Member::witness).isPresent()) {
      return null;
    }
    return new ClusterTokens(cluster.store());
  }

  private static List<Token> list(OperationContext context) throws IOException {
    ClusterTokens shared = shared(context);
    if (shared != null) {
      if (context.cluster().orElseThrow().recentView().hasQuorum()) {
        return shared.list(context::warn);
      }
      context.warn("the cluster has no quorum, so these are the last known tokens");
    }
    return new TokenStore(context.home()).list(context::warn);
  }

  private static IssuedToken create(CreateToken request, OperationContext context)
      throws IOException {
    if (request.role() == Role.ADMIN && !request.pools().isEmpty()) {
      throw ApiException.usage(
          "an admin token cannot be limited to pools, because it can reach any host path",
          "Use the role operator, or name no pool.");
    }
    List<String> pools = request.pools().stream().distinct().sorted().toList();
    // A misspelled pool would give a token that can do nothing.
    pools.forEach(pool -> context.varve().pools().show(pool));
    Instant now = context.clock().instant();
    Token token =
        new Token(
            request.name(),
            request.role(),
            pools,
            now.truncatedTo(ChronoUnit.MILLIS),
            expiry(request.expires(), now));
    ClusterTokens shared = shared(context);
    return new IssuedToken(
        token,
        shared == null ? new TokenStore(context.home()).create(token) : shared.create(token));
  }

  private static @Nullable Instant expiry(@Nullable String text, Instant now) {
    return text == null || text.equalsIgnoreCase("never") ? null : future(text, now);
  }

  /// Parses the field `expires` of a request.
  ///
  /// @throws ApiException unless it is a time after `now`
  public static Instant future(String text, Instant now) {
    Instant expires;
    try {
      expires = PointInTime.ahead(text, now, ZoneId.systemDefault());
    } catch (IllegalArgumentException e) {
      throw ApiException.usage("`expires`: " + e.getMessage(), "Use a value such as 90d.");
    }
    if (!expires.isAfter(now)) {
      throw ApiException.usage(
          "`expires`: '" + text + "' is not in the future", "Give a later time.");
    }
    return expires.truncatedTo(ChronoUnit.MILLIS);
  }
}
