// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("Checks that backups are complete, and under Object Lock if they should be.")
public record CheckBackups(
    @Doc("The repository's name.") String repository,
    @Doc("Only VMs and disks with this name; may contain wildcards.") @Nullable String match,
    @Doc("Also download and verify all of their data.") boolean readData,
    @Doc("Read the bucket as it was at this time.") @Nullable Instant asOf) {}
