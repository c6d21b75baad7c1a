// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.engine.VarveException;
import java.util.Locale;
import java.util.Objects;
import java.util.Optional;
import javax.net.ssl.SSLHandshakeException;
import org.jspecify.annotations.Nullable;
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

  static StoreException incompleteListing(S3Settings settings, String directory) {
    return ObjectStore.incompleteListing(
        settings.location().toString(),
        "that of '%s' is truncated and cannot be continued".formatted(directory));
  }

  /// @param permission that the request needs, without `s3:`
  static VarveException of(
      S3Settings settings,
      @Nullable HttpProxy proxy,
      String action,
      String permission,
      Exception error) {
    String prefix =
        "%s: cannot %s%s: "
            .formatted(settings.location(), action, proxy == null ? "" : " through " + proxy);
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
    Cause cause = cause(e, permission, answer.toLowerCase(Locale.ROOT));
    return new StoreException(
        cause.code, prefix + cause.text + " (" + printable(settings, answer) + ")", cause.cure);
  }

  private record Cause(ProblemCode code, String text, String cure) {}

  /// The bucket's region, if the server reports it.
  private static String region(AwsServiceException e) {
    return Optional.ofNullable(e.awsErrorDetails())
        .map(AwsErrorDetails::sdkHttpResponse)
        .flatMap(response -> response.firstMatchingHeader("x-amz-bucket-region"))
        .filter(region -> region.matches("[\\w-]{1,63}"))
        .orElse("NAME");
  }

  private static Cause cause(AwsServiceException e, String permission, String answer) {
    String code = code(e);
    int status = e.statusCode();
    if (status == 407) {
      return new Cause(
          ProblemCode.ACCESS_DENIED,
          "the proxy needs a valid login",
          "Write it as http://USER:PASSWORD@HOST:PORT.");
    }
    if (answer.matches("(?s).*virtual.?host.*")) {
      return new Cause(
          ProblemCode.NOT_ALLOWED_HERE,
          "the server needs the bucket in the host name",
          "Add the repository again, with --addressing virtual.");
    }
    if (status == 507 || answer.matches("(?s).*(quota|storagefull|storage full|cap exceeded).*")) {
      return new Cause(
          ProblemCode.NO_SPACE,
          "the bucket is full",
          "Raise its quota. Deleting backups and restic prune also need some free space.");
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
      case "InvalidObjectState" ->
          new Cause(
              ProblemCode.ARCHIVED,
              "it is in an archive storage class, so no restore can read it",
              "Remove the lifecycle rule that archives this repository. Restore its objects with"
                  + " your provider's tools, and copy them to a class with instant access.");
      case "NoSuchBucket" ->
          new Cause(
              ProblemCode.REPOSITORY_NOT_FOUND,
              "the bucket does not exist",
              "Create it with your provider's tools, with Object Lock if you want --lock.");
      case "AuthorizationHeaderMalformed", "PermanentRedirect", "InvalidRegion" ->
          new Cause(
              ProblemCode.NOT_ALLOWED_HERE,
              "the bucket is in another region",
              "Add the repository again, with the bucket's endpoint and --region %s."
                  .formatted(region(e)));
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
              permission.matches("(Put|Delete)Object( .*)?")
                  ? "access is denied; the key may be read-only"
                  : "access is denied",
              "Allow s3:%s for the access key, or add the repository again with other --credentials."
                  .formatted(permission));
        }
        yield (status >= 500 && status != 501)
                || code.equals("RequestTimeout")
                || code.equals("BadDigest")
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
