// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("Lists the backups in a repository.")
public record ListBackups(
    @Doc("The repository's name.") String repository,
    @Doc("Only VMs and disks with this name; may contain wildcards.") @Nullable String match,
    @Doc("Read the bucket as it was at this time.") @Nullable Instant asOf) {}
