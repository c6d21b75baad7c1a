// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("What a new retention does to the states that are stored in one place.")
public record RetentionEffect(
    @Doc("The destination; null for the VM's own snapshots.") @Nullable String destination,
    @Doc("The retention.") String keep,
    @Doc("The scheduled snapshots or the backups that are there now.") int stored,
    @Doc("How many of them it deletes; null if the place cannot be read.")
        @Nullable Integer deleted,
    @Doc("When the oldest one that stays was taken; null if there is none.")
        @Nullable Instant oldestKept,
    @Doc("The same as a sentence.") String text,
    @Doc("How many more of them it deletes within a week, which would have stayed.")
        int deletedSoon,
    @Doc("It deletes history that would have stayed, may do so, or ends a destination.")
        boolean destructive) {}
