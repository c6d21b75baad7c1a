// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("One step of a delete.")
public record DeletionStep(
    @Doc("What happens.") DeletionAction action,
    @Doc("The layers that it happens to, newest first.") List<String> layers,
    @Doc("For a merge, also a postponed one, the layer that reads them and remains.")
        @Nullable String into,
    @Doc("For a merge, which file is kept.") @Nullable MergeDirection direction,
    @Doc("Data that it copies.") long movedBytes,
    @Doc("Space that it returns to the file system.") long freedBytes) {}
