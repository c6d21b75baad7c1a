// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Deleted disks that can be recovered.")
public record DeletedDiskList(
    @Doc("The disks.") List<DeletedDisk> deleted,
    @Doc("The number of entries that match; present only with `limit` or `offset`.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Integer total) {}
