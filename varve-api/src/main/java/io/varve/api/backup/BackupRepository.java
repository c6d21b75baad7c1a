// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("A restic repository that this host uses.")
public record BackupRepository(
    @Doc("Its name; as a source or destination it is written `repo::NAME`.") String name,
    @Doc("Its directory or bucket.") String location,
    @Doc("The id that restic gives it.") String id,
    @Doc("The least time under Object Lock, such as `30d`.") @Nullable String lock,
    @Doc("The earliest end of an object's lock, as of the last extension.")
        @Nullable Instant lockedUntil,
    @Doc("The limit for uploads in bytes per second; 0 for none.") long rate,
    @Doc("It is read as it was at this time.") @Nullable Instant asOf,
    @Doc("Why Object Lock may not protect its backups.") @Nullable String problem,
    @Doc("Whether upkeep runs `restic prune`.") boolean autoPrune,
    @Doc("Free space of its file system; null for a bucket or an absent drive.")
        @Nullable Long freeBytes,
    @Doc("When that is full if the past week continues; null if it is not filling.")
        @Nullable Instant fullAt,
    @Doc("How far its data has been read back.") RepositoryVerification verification) {}
