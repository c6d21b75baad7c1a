// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What a reset has done, or would do.")
public record VmReset(
    @Doc("The clone.") String vm,
    @Doc("Its version, as `TEMPLATE@SNAPSHOT`; null if that snapshot was deleted.")
        @Nullable String version,
    @Doc("The disks that return to it.") List<String> disks,
    @Doc("Its other disks in pools, which stay as they are.") List<String> keptDisks,
    @Doc("True if the guest is powered off and started again.") boolean restarts,
    @Doc("A revert to this snapshot undoes the reset; null if there is none.")
        @Nullable String undoSnapshot,
    @Doc("Why the current state is lost, although it has changes.")
        @Nullable String undoObstacle) {}
