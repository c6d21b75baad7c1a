// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Ends the periodic boot tests of a VM.")
public record UnscheduleVerification(
    String vm,
    @Doc("The pool, if the schedule names one.") @Nullable String pool,
    @Doc("The repository, for the tests of a backup. `pool` is then ignored.")
        @Nullable String repository) {}
