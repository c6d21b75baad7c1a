// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Schedules, those of pools first.")
public record ScheduleList(
    @Doc("The schedules.") List<ScheduleStatus> schedules,
    @Doc("One line for each pool or schedule that could not be read.") List<String> unreadable,
    @Doc("The number of entries that match; present only with `limit` or `offset`.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Integer total) {}
