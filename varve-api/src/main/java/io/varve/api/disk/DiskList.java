// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import io.varve.api.pool.LowSpace;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Disks, by pool and name.")
public record DiskList(
    @Doc("The disks.") List<DiskDetails> disks,
    @Doc("Their file systems that are nearly full.") @JsonInclude(JsonInclude.Include.NON_EMPTY)
        List<LowSpace> lowSpace,
    @Doc("The number of entries that match; present only with `limit` or `offset`.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Integer total) {}
