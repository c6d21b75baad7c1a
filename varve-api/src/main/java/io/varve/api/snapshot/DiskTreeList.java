// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Snapshot trees.")
public record DiskTreeList(
    @Doc("The trees, by pool and disk.") List<DiskTree> trees,
    @Doc(
            "Present only with `limit` or `offset`: the number of nodes of one disk, or "
                + "else of trees.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Integer total) {}
