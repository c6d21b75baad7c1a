// SPDX-License-Identifier: Apache-2.0
package io.varve.api.job;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Jobs, oldest first.")
public record JobList(
    @Doc("The jobs.") List<Job> jobs,
    @Doc("The number of entries that match; present only with `limit` or `offset`.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Integer total) {}
