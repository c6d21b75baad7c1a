// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import io.varve.api.ApiException;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.MailTarget;
import io.varve.api.hook.SetHook;
import jakarta.mail.internet.AddressException;
import jakarta.mail.internet.InternetAddress;
import java.io.IOException;
import java.net.URI;
import java.security.GeneralSecurityException;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Checks the mail settings of a request, and completes them.
final class MailSettings {
  private static final String LOCAL_SERVER = "smtp://localhost";
  private static final int MAX_RECIPIENTS = 50;

  private MailSettings() {}

  /// Null if the hook sends no mail.
  static @Nullable MailTarget target(SetHook request) {
    if (request.mail().isEmpty()) {
      if (Stream.of(
              request.mailServer(),
              request.mailFrom(),
              request.mailUser(),
              request.mailPassword(),
              request.mailCa())
          .anyMatch(Objects::nonNull)) {
        throw ApiException.usage("the settings of a mail need its recipient", "add `mail` ADDRESS");
      }
      return null;
    }
    if (request.on() == HookEvent.BEFORE_SNAPSHOT
        || request.on() == HookEvent.AFTER_SNAPSHOT
        || request.on() == HookEvent.UPKEEP_OK) {
      throw ApiException.usage(
          "`mail` applies only to report, failure and resolved", "write: `on` report");
    }
    if (request.mail().size() > MAX_RECIPIENTS) {
      throw ApiException.usage(
          "`mail` has more than %d addresses".formatted(MAX_RECIPIENTS), "use a mailing list");
    }
    String user = request.mailUser();
    if (user != null && !user.matches("\\P{Cc}+")) {
      throw ApiException.usage("`mailUser` is not a login", "give one line of text");
    }
    List<String> to = request.mail().stream().map(each -> address("mail", each)).toList();
    String from =
        Objects.requireNonNullElse(
            request.mailFrom(), user != null && user.contains("@") ? user : to.getFirst());
    return new MailTarget(
        to,
        server(Objects.requireNonNullElse(request.mailServer(), LOCAL_SERVER)),
        address("mailFrom", from),
        user,
        ca(request.mailCa()));
  }

  private static String address(String field, String text) {
    try {
      if (text.matches("\\P{Cc}+")) {
        InternetAddress address = new InternetAddress(text, true);
        if (!address.isGroup() && address.getAddress().matches("\\p{ASCII}+")) {
          return text.strip();
        }
      }
    } catch (AddressException _) { // The error below covers it.
    }
    throw ApiException.usage(
        "`%s` is not one mail address".formatted(field),
        "write: `%s` admin@example.org".formatted(field));
  }

  private static String server(String text) {
    try {
      URI uri = URI.create(text);
      if (uri.getHost() != null
          && uri.getPort() != 0
          && uri.getPort() < 65536
          && text.matches("smtps?://[^/@?#]+/?")) {
        return text;
      }
    } catch (IllegalArgumentException _) { // The error below covers it.
    }
    throw ApiException.usage(
        "`mailServer` is not a mail server",
        "write smtp://HOST:587 for STARTTLS, or smtps://HOST for TLS; the login goes in"
            + " `mailUser`");
  }

  private static @Nullable String ca(@Nullable String pem) {
    try {
      if (pem != null) {
        if (pem.contains("PRIVATE KEY")) {
          throw new GeneralSecurityException("it has a private key");
        }
        MailSender.trusting(pem);
      }
      return pem;
    } catch (GeneralSecurityException | IOException e) {
      throw ApiException.usage(
          "`mailCa` is not valid: " + e.getMessage(), "give only certificates, in PEM format");
    }
  }

  /// A stored password is never sent to another server than the one that it was given for.
  static @Nullable String password(SetHook request, MailTarget mail, HookStore store)
      throws IOException {
    String given = request.mailPassword();
    if (mail.user() == null) {
      if (given != null) {
        throw ApiException.usage("a password needs a login", "add `mailUser`");
      }
      return null;
    }
    MailTarget old =
        given == null && store.has(request.name()) ? store.require(request.name()).mail() : null;
    String password =
        old != null
                && old.server().equals(mail.server())
                && mail.user().equals(old.user())
                && Objects.equals(old.ca(), mail.ca())
            ? store.password(request.name())
            : given;
    if (password == null || !password.matches("\\P{Cc}+")) {
      throw ApiException.usage(
          "`mailUser` needs a password of one line", "give it with --mail-password-file");
    }
    return password;
  }
}
