// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import java.util.List;

@Doc("Boot tests and their schedules.")
public record VerificationList(
    @Doc("The latest test of each snapshot, oldest first.") List<Verification> verifications,
    List<VerificationSchedule> schedules) {}
