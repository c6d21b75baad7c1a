// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A backup in a repository.")
public record StoredBackup(
    @Doc("The id of its restic snapshot.") String id,
    @Doc("The name of the VM or the disk.") String name,
    @Doc("The name of the snapshot.") String snapshot,
    @Doc("When the snapshot was taken.") Instant taken,
    @Doc("When the backup was written.") Instant time,
    @Doc("The raw images in the restic snapshot, such as `vda.raw`.") List<String> files,
    @Doc("The virtual size of all disks.") long sizeBytes,
    @Doc("The retention that it was written with; absent if all backups are kept.")
        @Nullable String keep,
    @Doc("The devices of the VM's disks that it lacks.") List<String> missingDisks,
    @Doc("The names of its disks, in the order of `files`.") List<String> disks,
    @Doc("The permanent id of the VM or the disk.") @Nullable UUID sourceId,
    @Doc("The reason for its hold, which may be empty; absent unless it is held.")
        @Nullable String hold,
    @Doc("When a backup that a user has named expires; absent for never.")
        @Nullable Instant expires,
    @Doc(
            "In a listing: why the retention keeps it, such as `daily`, `named` or `held`. Empty if"
                + " the next backup deletes it.")
        List<String> keptAs) {}
