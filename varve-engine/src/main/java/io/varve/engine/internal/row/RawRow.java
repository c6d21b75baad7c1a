// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.row;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A feature's row as the log stores it. The log does not interpret the fields, so it preserves
/// kinds and fields that this version does not know.
///
/// @param key unique among the pool's rows of this kind
/// @param owner the disk or snapshot whose deletion also deletes this row
public record RawRow(String kind, String key, @Nullable UUID owner, List<@Nullable String> fields) {
  public RawRow {
    fields = Collections.unmodifiableList(new ArrayList<>(fields));
  }
}
