// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("When a pool is compacted automatically.")
public record CompactionSettings(
    @Doc(
            "Layers of a disk above which retired layers are merged into clones, or null "
                + "for no limit.")
        @Nullable Integer softDepth,
    @Doc(
            "Share of unreferenced data in frozen layers at which it is reclaimed, or null "
                + "for never.")
        @Nullable Integer deadPercent) {}
