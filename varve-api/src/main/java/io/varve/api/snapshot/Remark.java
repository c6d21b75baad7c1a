// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("The description and expiry of a snapshot.")
public record Remark(
    @Doc("A one-line description.") @Nullable String description,
    @Doc("When upkeep deletes it.") @Nullable Instant expires,
    @Doc("True if a schedule took it.") boolean scheduled) {
  public static final Remark NONE = new Remark(null, null, false);
}
