// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import java.util.List;

@Doc("A schedule after it was set.")
public record SavedSchedule(
    @JsonUnwrapped Schedule schedule,
    @Doc("Limits of libvirt that will keep it from taking snapshots.") List<String> warnings,
    @Doc("True if there was no schedule before.") boolean created) {}
