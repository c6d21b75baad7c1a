// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import com.fasterxml.jackson.annotation.JsonSetter;
import com.fasterxml.jackson.annotation.Nulls;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The data that a disk or a snapshot reads, and what deleting it would free.")
public record Account(
    @Doc("The size that a guest sees.") long virtualBytes,
    @Doc("Data that it reads, from all its layers.") long referencedBytes,
    @Doc("The part that nothing else reads.") long exclusiveBytes,
    @Doc("The part that others read too.") long sharedBytes,
    @Doc("The disks and snapshots that share data with it; null in lists.")
        @JsonSetter(nulls = Nulls.SET)
        @Nullable List<String> sharedWith,
    @Doc("Its own qcow2 tables.") long indexBytes,
    @Doc("Space that its own file takes.") long allocatedBytes,
    @Doc(
            "Space freed by deleting only it (a disk: with its snapshots); null if a file "
                + "cannot be read.")
        @Nullable Long freedIfDeletedBytes) {}
