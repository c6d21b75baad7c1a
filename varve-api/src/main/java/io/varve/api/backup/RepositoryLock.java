// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("The state of a repository's Object Lock, as of its last extension.")
public record RepositoryLock(
    @Doc("The repository's name.") String repository,
    @Doc("The earliest end of an object's lock.") @Nullable Instant lockedUntil,
    @Doc("Why Object Lock may not protect its backups.") @Nullable String problem) {}
