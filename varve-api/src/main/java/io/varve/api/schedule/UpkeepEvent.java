// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("One thing that upkeep did, would do or could not do.")
public record UpkeepEvent(
    @Doc("What happened.") UpkeepEventKind kind,
    @Doc("The disk, pool or VM.") String subject,
    @Doc("Names of the snapshots concerned.") List<String> snapshots,
    @Doc("The same as a sentence, without the subject.") String text,
    @Doc("The fix.") @Nullable String cure,
    @Doc("Space returned to the file system at once.") long freedBytes,
    @Doc("The jobs that free the rest.") List<UUID> jobs) {}
