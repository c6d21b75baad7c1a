// SPDX-License-Identifier: Apache-2.0
package io.varve.api.schedule;

import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;

@Doc("A snapshot that a retention rule keeps.")
public record KeptSnapshot(
    @Doc("When it was due.") Instant taken,
    @Doc("The parts of the rule that keep it.") List<RetentionPeriod> keptAs) {}
