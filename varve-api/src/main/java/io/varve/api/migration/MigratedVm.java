// SPDX-License-Identifier: Apache-2.0
package io.varve.api.migration;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("A VM that is now on another host.")
public record MigratedVm(
    @Nullable String vm,
    String source,
    String target,
    List<String> disks,
    long durationMicros,
    @Doc("How long the hand-over delayed requests to served disks. 0 if there are none.")
        long pauseMicros) {}
