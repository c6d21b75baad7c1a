// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("A snapshot that an intake creates.")
public record IntakeSnapshot(
    @Doc("Its former name; null for the state of a disk that another image had displaced.")
        @Nullable String source,
    @Doc("Its name in Varve.") String name,
    @Doc("When it was taken.") Instant taken,
    @Doc("It includes the guest's memory.") boolean memory,
    @Doc("The disks that have it.") List<String> disks) {}
