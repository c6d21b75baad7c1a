// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("Where a clone comes from.")
public record CloneOrigin(
    @Doc("The VM that was cloned; null if it is gone.") @Nullable String template,
    @Doc("The snapshot that the clone is based on; null for a full clone, or if it was deleted.")
        @Nullable String snapshot,
    @Doc("False for a full clone, and for one that was flattened.") boolean linked,
    @Doc("True if no user has taken a later snapshot of the template.") boolean newest,
    @Doc("When upkeep stops and deletes the clone; null for never.") @Nullable Instant expires) {}
