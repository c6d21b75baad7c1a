// SPDX-License-Identifier: Apache-2.0
package io.varve.server.console;

import io.varve.api.ApiException;
import io.varve.api.Channel;
import io.varve.api.Problem;
import io.varve.ops.auth.Caller;
import io.varve.server.auth.Authenticator;
import io.varve.server.auth.Login;
import io.varve.server.auth.TokenAuthenticator;
import io.varve.server.http.HttpExchange;
import java.time.Duration;
import java.time.InstantSource;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Authenticates a listener's requests by a bearer token or by the console's cookie together with
/// the [page's key][PageKeys].
///
/// Logins are kept in memory, so a restart ends them. A login that was made with a token checks
/// that token on each request. Thread-safe.
public final class ConsoleLogins implements Authenticator {
  public static final Duration URL_LIFETIME = Duration.ofMinutes(5);
  private static final Duration LOGIN_LIFETIME = Duration.ofHours(12);
  private static final int LOGINS_PER_CREDENTIAL = 32;

  /// What a login was made with: a token, or else a login URL.
  private record Credential(@Nullable String token) {}

  private static final Credential URL = new Credential(null);

  private final Site site;
  private final TokenAuthenticator tokens;
  private final Secrets<Credential> codes;
  private final Secrets<Credential> logins;
  private final PageKeys pageKeys = new PageKeys();

  public ConsoleLogins(Site site, TokenAuthenticator tokens, InstantSource clock) {
    this.site = site;
    this.tokens = tokens;
    this.codes = new Secrets<>(clock, URL_LIFETIME, LOGINS_PER_CREDENTIAL);
    this.logins = new Secrets<>(clock, LOGIN_LIFETIME, LOGINS_PER_CREDENTIAL);
  }

  Site site() {
    return site;
  }

  /// The code of a new login URL, which works once.
  public String issueCode() {
    return codes.add(URL);
  }

  /// Sets the cookie and returns the page's key; null if the code is not valid.
  @Nullable String logInWithCode(HttpExchange exchange, String code) {
    return codes.take(code) == null ? null : logIn(exchange, URL);
  }

  /// Sets the cookie for the request's bearer token, and returns the page's key.
  ///
  /// @throws ApiException if the token is not valid
  String logInWithToken(HttpExchange exchange) {
    String token = TokenAuthenticator.bearer(exchange);
    tokens.authenticate(exchange, token).close();
    return logIn(exchange, new Credential(token));
  }

  private String logIn(HttpExchange exchange, Credential credential) {
    String cookie = logins.add(credential);
    setCookie(exchange, cookie, LOGIN_LIFETIME);
    return pageKeys.of(cookie);
  }

  void logOut(HttpExchange exchange) {
    String cookie = cookie(exchange);
    requirePageKey(exchange, cookie);
    logins.take(cookie);
    setCookie(exchange, "", Duration.ZERO);
  }

  @Override
  public Login authenticate(HttpExchange exchange) {
    String cookie = cookie(exchange);
    if (cookie.isEmpty() || exchange.header("Authorization") != null) {
      return tokens.authenticate(exchange);
    }
    site.requireOwnPage(exchange);
    requirePageKey(exchange, cookie);
    String token = require(cookie).token;
    if (token == null) {
      Caller caller = Caller.trusted(System.getProperty("user.name", ""), Channel.CONSOLE);
      return new Login(caller, () -> require(cookie), () -> {});
    }
    try {
      Login login = tokens.authenticate(exchange, token);
      Runnable check =
          () -> {
            require(cookie);
            login.check().run();
          };
      return new Login(login.caller(), check, login.release());
    } catch (ApiException e) {
      if (e.problem().status() == 401) {
        logins.take(cookie);
      }
      throw e;
    }
  }

  private void requirePageKey(HttpExchange exchange, String cookie) {
    if (!pageKeys.isShown(exchange, cookie)) {
      throw new ApiException(
          Problem.of(
              401,
              "unauthorized",
              "the console's cookie is valid only with the key of its page",
              "Log in again. Programs use a token: varve token create NAME --role ROLE"));
    }
  }

  private Credential require(String cookie) {
    Credential credential = logins.get(cookie);
    if (credential == null) {
      throw new ApiException(
          Problem.of(401, "unauthorized", "the login has ended", "Log in again."));
    }
    return credential;
  }

  /// Empty if the request has none.
  private String cookie(HttpExchange exchange) {
    return Objects.requireNonNullElse(exchange.cookie(site.cookieName()), "");
  }

  private void setCookie(HttpExchange exchange, String value, Duration lifetime) {
    exchange.setHeader(
        "Set-Cookie",
        "%s=%s; Path=/; Max-Age=%d; HttpOnly; SameSite=Strict%s"
            .formatted(
                site.cookieName(), value, lifetime.toSeconds(), site.https() ? "; Secure" : ""));
  }
}
