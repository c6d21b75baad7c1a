// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import java.net.URI;
import java.net.URISyntaxException;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/// A location in restic's syntax: `s3:https://HOST[:PORT]/BUCKET[/PREFIX]`.
///
/// @param prefix empty, or ends with a slash
public record S3Location(URI endpoint, String bucket, String prefix) {
  public static final String SCHEME = "s3:";

  private static final Pattern SYNTAX =
      Pattern.compile(
          "s3:(https?://)?((?:[a-zA-Z0-9][a-zA-Z0-9.-]*|\\[[0-9a-fA-F:]+\\])(?::\\d{1,5})?)"
              + "/(\\w[\\w.-]{1,254})((?:/\\w[\\w.-]*)*)/?");
  private static final Pattern REGION_IN_HOST =
      Pattern.compile("s3[.-](?:dualstack\\.)?([a-z]{2}(?:-[a-z]+)+-\\d+)\\..+");

  /// With a path, only Amazon's names show that the first label is a bucket and not a gateway.
  private static final Pattern BUCKET_IN_HOST =
      Pattern.compile(
          "s3:(https?://|)([a-z0-9][a-z0-9-]+)\\."
              + "(s3[.-][^/]+(?=/?$)|s3(?:[.-][a-z0-9.-]+)?\\.amazonaws\\.com)(/.*|)");

  /// True for an address such as `s3:https://BUCKET.s3.example.com`, which [#parse] rewrites.
  public static boolean isVirtualHosted(String text) {
    return BUCKET_IN_HOST.matcher(text).matches();
  }

  /// The error does not quote the text, which may contain a password.
  public static S3Location parse(String text) {
    Matcher virtual = BUCKET_IN_HOST.matcher(text);
    Matcher parts = SYNTAX.matcher(virtual.matches() ? virtual.replaceFirst("s3:$1$3/$2$4") : text);
    try {
      if (parts.matches()) {
        URI endpoint =
            new URI(Objects.requireNonNullElse(parts.group(1), "https://") + parts.group(2))
                .parseServerAuthority();
        String path = parts.group(4);
        return new S3Location(
            endpoint, parts.group(3), path.isEmpty() ? "" : path.substring(1) + "/");
      }
    } catch (URISyntaxException e) {
      throw invalid(": " + e.getReason());
    }
    throw invalid("");
  }

  private static InvalidRequestException invalid(String detail) {
    return new InvalidRequestException(
        ProblemCode.INVALID_REQUEST,
        "the location is not a valid S3 address" + detail,
        "Write s3:https://HOST/BUCKET or s3:https://HOST/BUCKET/PREFIX, without credentials.");
  }

  /// The region in a host name such as `s3.eu-central-1.amazonaws.com`, or else `configured`, or
  /// else S3's default.
  public String region(@Nullable String configured) {
    Matcher host = REGION_IN_HOST.matcher(endpoint.getHost());
    return host.matches() ? host.group(1) : Objects.requireNonNullElse(configured, "us-east-1");
  }

  @Override
  public String toString() {
    return (SCHEME + endpoint + "/" + bucket + "/" + prefix).replaceFirst("/$", "");
  }
}
