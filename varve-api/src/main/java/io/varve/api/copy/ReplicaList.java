// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Replicas, by disk.")
public record ReplicaList(
    @Doc("The replicas.") List<Replica> copies,
    @Doc("Pools that are missing from the list.") List<UnreadablePool> unreadablePools,
    @Doc("The number of entries that match; present only with `limit` or `offset`.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Integer total) {}
