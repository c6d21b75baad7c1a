// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.ApiException;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.text.Names;
import io.varve.engine.text.PointInTime;
import io.varve.ops.OperationContext;
import java.time.Instant;
import java.time.ZoneId;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Parses the `expires` and `description` fields of requests.
public final class Remarks {
  private Remarks() {}

  /// @throws ApiException if the time is invalid or in the past
  public static SnapshotRemark parse(
      OperationContext context, @Nullable String expires, @Nullable String description) {
    Instant when = expiry(expires, context.clock().instant());
    String text = Objects.requireNonNullElse(description, "");
    Names.checkText("description", text);
    return new SnapshotRemark(text, when, false);
  }

  private static @Nullable Instant expiry(@Nullable String text, Instant now) {
    if (text == null || List.of("never", "none").contains(text.toLowerCase(Locale.ROOT))) {
      return null;
    }
    Instant when;
    try {
      when = PointInTime.ahead(text, now, ZoneId.systemDefault());
    } catch (IllegalArgumentException e) {
      throw ApiException.usage(String.valueOf(e.getMessage()), "such as `expires` 72h");
    }
    if (!when.isAfter(now)) {
      throw ApiException.usage("'%s' is in the past".formatted(text), "give a later time");
    }
    return when;
  }
}
