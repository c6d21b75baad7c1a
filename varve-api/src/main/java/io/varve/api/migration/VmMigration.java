// SPDX-License-Identifier: Apache-2.0
package io.varve.api.migration;

import io.varve.api.Doc;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A migration. Its source owns the disks until it has finished.")
public record VmMigration(
    UUID id,
    @Doc("Null for a guest that is not registered.") @Nullable String vm,
    String source,
    String target,
    MigrationMode mode,
    @Doc("The guest is on the target, and the migration can only be finished.") boolean arrived,
    List<String> disks) {}
