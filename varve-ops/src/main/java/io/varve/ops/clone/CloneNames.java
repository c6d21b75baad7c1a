// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.clone;

import io.varve.api.ApiException;
import java.util.ArrayList;
import java.util.List;

/// Names for many clones that are made at once.
public final class CloneNames {
  private CloneNames() {}

  /// One is called as the user says; of several each gets a number.
  public static List<String> of(String stem, int count) {
    if (count < 1 || count > 10_000) {
      throw ApiException.usage("`count` must be 1 to 10000, not " + count, "choose another count");
    }
    if (count == 1) {
      return List.of(stem);
    }
    int digits = Math.max(3, Integer.toString(count).length());
    List<String> names = new ArrayList<>(count);
    for (int i = 1; i <= count; i++) {
      names.add(("%s-%0" + digits + "d").formatted(stem, i));
    }
    return names;
  }
}
