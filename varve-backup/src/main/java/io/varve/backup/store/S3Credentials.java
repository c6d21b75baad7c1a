// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// An access key. Its text form contains no secret.
///
/// @param token of temporary credentials
public record S3Credentials(String keyId, String secret, @Nullable String token) {
  private static final Pattern ASSIGNMENT =
      Pattern.compile("\\s*(?:export\\s+)?(\\w+)\\s*=\\s*(['\"]?)(.*?)\\2\\s*");

  /// From the variables that restic uses; null unless they contain a key.
  public static @Nullable S3Credentials of(Map<String, String> variables) {
    String id = variables.getOrDefault("AWS_ACCESS_KEY_ID", "");
    String secret = variables.getOrDefault("AWS_SECRET_ACCESS_KEY", "");
    String token = variables.getOrDefault("AWS_SESSION_TOKEN", "");
    if (id.isEmpty() || secret.isEmpty()) {
      return null;
    }
    // An HTTP client would quote an invalid header in its error.
    if (!(id + secret + token).matches("[ -~]+")) {
      throw invalid("the S3 credentials contain characters other than printable ASCII");
    }
    return new S3Credentials(id, secret, token.isEmpty() ? null : token);
  }

  /// From a shell's variable assignments, or an AWS credentials file with one profile. The AWS SDK
  /// reads only the latter.
  public static S3Credentials parse(String text) {
    S3Credentials credentials = of(variables(text));
    if (credentials == null) {
      throw invalid("the credentials file has no access key");
    }
    return credentials;
  }

  /// The region in a credentials file; null if it has none.
  public static @Nullable String region(String text) {
    Map<String, String> variables = variables(text);
    String region = region(variables);
    return region != null ? region : variables.get("REGION");
  }

  /// The region in the variables of AWS's tools and of restic; null if they have none.
  public static @Nullable String region(Map<String, String> variables) {
    return Stream.of("AWS_REGION", "AWS_DEFAULT_REGION")
        .map(name -> variables.getOrDefault(name, ""))
        .filter(value -> !value.isEmpty())
        .findFirst()
        .orElse(null);
  }

  private static Map<String, String> variables(String text) {
    Map<String, String> variables = new HashMap<>();
    for (String line : text.replace("\uFEFF", "").lines().toList()) {
      Matcher parts = ASSIGNMENT.matcher(line);
      if (parts.matches()) {
        String name = parts.group(1).toUpperCase(Locale.ROOT);
        if (variables.put(name, parts.group(3)) != null && name.equals("AWS_ACCESS_KEY_ID")) {
          throw invalid("the credentials file has more than one access key");
        }
      }
    }
    return variables;
  }

  private static InvalidRequestException invalid(String reason) {
    return new InvalidRequestException(
        ProblemCode.INVALID_REQUEST,
        reason,
        "Write two lines: AWS_ACCESS_KEY_ID=… and AWS_SECRET_ACCESS_KEY=…");
  }

  /// Removes these credentials from a server's message.
  String redact(String text) {
    String plain = text.replace(secret, "***").replace(keyId, "***");
    return token == null ? plain : plain.replace(token, "***");
  }

  @Override
  public String toString() {
    return "S3Credentials";
  }
}
