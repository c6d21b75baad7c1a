// SPDX-License-Identifier: Apache-2.0
package io.varve.ops;

import io.varve.api.ApiException;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The part of a list that a request's `limit` and `offset` select.
///
/// @param total the size of the whole list; null if the request asked for no page
public record Page<T>(List<T> items, @Nullable Integer total) {
  /// @throws ApiException if a value is negative
  public static <T> Page<T> of(List<T> all, @Nullable Integer limit, @Nullable Integer offset) {
    if (limit == null && offset == null) {
      return new Page<>(all, null);
    }
    int from = atMost(all.size(), "offset", offset == null ? 0 : offset);
    int count = atMost(all.size() - from, "limit", limit == null ? all.size() : limit);
    return new Page<>(all.subList(from, from + count), all.size());
  }

  private static int atMost(int bound, String field, int value) {
    if (value < 0) {
      throw ApiException.usage("`%s` is negative: %d".formatted(field, value), "give 0 or more");
    }
    return Math.min(bound, value);
  }
}
