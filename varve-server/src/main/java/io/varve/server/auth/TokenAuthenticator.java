// SPDX-License-Identifier: Apache-2.0
package io.varve.server.auth;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Problem;
import io.varve.api.audit.AuditRecord;
import io.varve.api.token.Token;
import io.varve.ops.Problems;
import io.varve.ops.audit.AuditLog;
import io.varve.ops.auth.Caller;
import io.varve.ops.dispatch.Budget;
import io.varve.ops.token.TokenStore;
import io.varve.server.http.HttpExchange;
import io.varve.server.runtime.ServerLog;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/// Authenticates network requests by their bearer token.
public final class TokenAuthenticator implements Authenticator {
  /// Requests and streams of one token at a time, so that it cannot take all connections.
  public static final int REQUESTS_PER_TOKEN = 100;

  /// A request whose body is large, or of unknown length, counts as this many.
  private static final int LARGE_REQUEST_WEIGHT = 10;

  /// For the audit records of all failed logins together.
  private static final long LOGIN_BYTES_PER_DAY = 4 << 20;

  private static final String LOGIN = "login";
  private static final String SCHEME = "Bearer ";
  private static final String CURE =
      "Create a token on the server: varve token create NAME --role ROLE";

  private final TokenStore tokens;
  private final Runnable refresh;
  private final AuditLog audit;
  private final InstantSource clock;
  private final ServerLog log;
  private final Budget failureRecords;
  private final FailedLogins failures = new FailedLogins();
  private final Map<String, Integer> inProgress = new ConcurrentHashMap<>();

  /// @param refresh brings the home's tokens up to date before each login
  public TokenAuthenticator(Path home, Runnable refresh, InstantSource clock, ServerLog log) {
    this.refresh = refresh;
    this.tokens = new TokenStore(home);
    this.audit = new AuditLog(home);
    this.clock = clock;
    this.failureRecords = new Budget(LOGIN_BYTES_PER_DAY, Duration.ofDays(1), clock);
    this.log = log;
  }

  @Override
  public Login authenticate(HttpExchange exchange) {
    return authenticate(exchange, bearer(exchange));
  }

  /// The token in the request's header.
  ///
  /// @throws ApiException if it has none
  public static String bearer(HttpExchange exchange) {
    String header = exchange.header("Authorization");
    if (header == null || !header.regionMatches(true, 0, SCHEME, 0, SCHEME.length())) {
      exchange.setHeader("WWW-Authenticate", "Bearer");
      throw unauthorized(
          "the request has no bearer token (VARVE_TOKEN for the command line)", null);
    }
    return header.substring(SCHEME.length()).strip();
  }

  /// Authenticates a request with a token that was presented earlier.
  public Login authenticate(HttpExchange exchange, String bearer) {
    refresh.run();
    Token token;
    try {
      token = verify(bearer);
    } catch (ApiException e) {
      throw failedLogin(exchange, e);
    }
    String name = token.name();
    int weight = exchange.mayHaveLargeBody() ? LARGE_REQUEST_WEIGHT : 1;
    Runnable release =
        () -> inProgress.computeIfPresent(name, (_, n) -> n == weight ? null : n - weight);
    if (inProgress.merge(name, weight, Integer::sum) > REQUESTS_PER_TOKEN) {
      release.run();
      throw tooMany(
          exchange,
          "the token '%s' has too many requests in progress".formatted(name),
          Duration.ofSeconds(1));
    }
    Caller caller = new Caller(name, token.role(), Set.copyOf(token.pools()), Channel.NETWORK);
    return new Login(caller, () -> verify(bearer), release);
  }

  private Token verify(String bearer) {
    Token token;
    try {
      token = tokens.find(bearer);
    } catch (IOException e) {
      throw unauthorized("the server cannot read the token; its log has the reason", e);
    }
    if (token == null) {
      throw unauthorized("the token is unknown or has been revoked", null);
    }
    if (token.isExpiredAt(clock.instant())) {
      throw unauthorized("the token '" + token.name() + "' expired at " + token.expires(), null);
    }
    return token;
  }

  private ApiException failedLogin(HttpExchange exchange, ApiException failure) {
    exchange.setHeader("Connection", "close");
    String address = exchange.remoteAddress();
    Instant now = clock.instant();
    if (!failures.admit(address, now) || failureRecords.delay(LOGIN).isPositive()) {
      return tooMany(exchange, "too many failed logins", FailedLogins.WINDOW);
    }
    if (failure.getCause() != null) {
      log.error("cannot read a token: " + Problems.of(failure.getCause()).detail());
    }
    try {
      AuditRecord record =
          new AuditRecord(
              0,
              now,
              UUID.randomUUID().toString(),
              "",
              Channel.NETWORK,
              LOGIN,
              address,
              List.of(),
              AuditRecord.Outcome.DENIED,
              null,
              failure.problem(),
              List.of());
      failureRecords.charge(LOGIN, AuditLog.sizeOf(record));
      audit.append(record);
    } catch (IOException e) {
      log.error("cannot audit a failed login from " + address + ": " + Problems.of(e).detail());
    }
    exchange.setHeader("WWW-Authenticate", "Bearer error=\"invalid_token\"");
    return failure;
  }

  private static ApiException unauthorized(String detail, @Nullable Throwable cause) {
    return new ApiException(Problem.of(401, "unauthorized", detail, CURE), cause);
  }

  private static ApiException tooMany(HttpExchange exchange, String detail, Duration wait) {
    exchange.setHeader("Retry-After", Long.toString(wait.toSeconds()));
    return new ApiException(
        Problem.of(429, "too-many-requests", detail, "Retry in " + wait.toSeconds() + " s."));
  }
}
