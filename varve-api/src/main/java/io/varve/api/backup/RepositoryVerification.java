// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("How far the data of a repository has been read back.")
public record RepositoryVerification(
    @Doc("The repository's name.") String repository,
    @Doc("The period in which upkeep reads all of it, such as `30d`; null if it reads none.")
        @Nullable String period,
    @Doc("The size of its packs, which is the traffic of one period.") long storedBytes,
    @Doc("When data was last read back; null for never.") @Nullable Instant last,
    @Doc("All data has been written or read back since then; null before the first full pass.")
        @Nullable Instant allSince,
    @Doc("The backups that the last check found damaged, such as `shop@monday`.")
        List<String> damaged) {}
