// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import java.util.Locale;
import java.util.Objects;
import javax.net.ssl.SSLHandshakeException;
import software.amazon.awssdk.awscore.exception.AwsErrorDetails;
import software.amazon.awssdk.awscore.exception.AwsServiceException;

/// Turns the SDK's exceptions into messages that name the cause. The original is not attached,
/// because a server may quote credentials in it.
final class S3Errors {
  private static final int LONGEST_MESSAGE = 300;
  private static final String RENEW = "Add the repository again, with valid --credentials.";

  private S3Errors() {}

  /// The server's error code, or an empty string.
  static String code(AwsServiceException e) {
    AwsErrorDetails details = e.awsErrorDetails();
    return details == null ? "" : Objects.requireNonNullElse(details.errorCode(), "");
  }

  static VarveException of(S3Settings settings, String action, Exception error) {
    String prefix = "%s: cannot %s: ".formatted(settings.location(), action);
    if (!(error instanceof AwsServiceException e)) {
      Throwable cause = error;
      boolean handshake = false;
      while (cause.getCause() != null) {
        handshake |= cause instanceof SSLHandshakeException;
        cause = cause.getCause();
      }
      String detail =
          printable(settings, cause.getClass().getSimpleName() + ": " + cause.getMessage());
      return new StoreException(
          ProblemCode.IO_ERROR,
          prefix
              + "the %s failed (%s)".formatted(handshake ? "TLS handshake" : "connection", detail),
          handshake
              ? "If the server has a private CA, add the repository with --cacert FILE."
              : "Check the location and the network, then retry.");
    }
    String message = e.awsErrorDetails() == null ? null : e.awsErrorDetails().errorMessage();
    String answer =
        ("HTTP " + e.statusCode() + " " + code(e)).strip()
            + (message == null ? "" : ": " + message);
    Cause cause = cause(code(e), e.statusCode(), answer.toLowerCase(Locale.ROOT));
    return new StoreException(
        cause.code, prefix + cause.text + " (" + printable(settings, answer) + ")", cause.cure);
  }

  private record Cause(ProblemCode code, String text, String cure) {}

  private static Cause cause(String code, int status, String answer) {
    if (status == 507 || answer.matches("(?s).*(quota|storagefull|storage full|cap exceeded).*")) {
      return new Cause(
          ProblemCode.NO_SPACE,
          "the bucket is full",
          "Raise its quota, or delete backups and run restic prune.");
    }
    return switch (code) {
      case "RequestTimeTooSkewed" ->
          new Cause(
              ProblemCode.WRONG_CLOCK,
              "the clocks of this host and the server differ",
              "Correct the clock, for example with timedatectl set-ntp true.");
      case "ExpiredToken", "TokenRefreshRequired" ->
          new Cause(ProblemCode.ACCESS_DENIED, "the credentials have expired", RENEW);
      case "InvalidAccessKeyId", "InvalidToken", "InvalidTokenId" ->
          new Cause(ProblemCode.ACCESS_DENIED, "the access key is unknown or has expired", RENEW);
      case "SignatureDoesNotMatch" ->
          new Cause(ProblemCode.ACCESS_DENIED, "the secret key is wrong", RENEW);
      case "NoSuchBucket" ->
          new Cause(
              ProblemCode.REPOSITORY_NOT_FOUND,
              "the bucket does not exist",
              "Create it with your provider's tools, with Object Lock if you want --lock.");
      case "AuthorizationHeaderMalformed", "PermanentRedirect", "InvalidRegion" ->
          new Cause(
              ProblemCode.NOT_ALLOWED_HERE,
              "the bucket is in another region",
              "Add the repository again, with the bucket's endpoint and --region.");
      default -> {
        if (status == 429 || code.startsWith("SlowDown") || code.contains("Throttl")) {
          yield new Cause(
              ProblemCode.IO_ERROR,
              "the server is throttling requests",
              "Retry later, or set a lower --rate.");
        }
        if (status == 401 || status == 403) {
          yield new Cause(
              ProblemCode.ACCESS_DENIED,
              "access is denied",
              "Check the permissions of the access key.");
        }
        yield status >= 500 || code.equals("RequestTimeout") || code.equals("BadDigest")
            ? new Cause(ProblemCode.IO_ERROR, "the server has failed", "Retry later.")
            : new Cause(
                ProblemCode.NOT_ALLOWED_HERE,
                "the server refused the request",
                "Check the location and the bucket's settings.");
      }
    };
  }

  private static String printable(S3Settings settings, String text) {
    String plain = settings.credentials().redact(text).replaceAll("\\p{Cntrl}", " ");
    return plain.substring(0, Math.min(plain.length(), LONGEST_MESSAGE));
  }
}
