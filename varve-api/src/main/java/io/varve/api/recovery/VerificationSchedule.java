// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("The periodic boot test of a VM.")
public record VerificationSchedule(
    @Nullable String pool,
    String vm,
    String every,
    @Doc("Null if it waits for the guest agent.") @Nullable String pattern,
    long timeoutSeconds,
    @Doc("When it last ran.") @Nullable Instant last,
    @Doc("Why that run failed.") @Nullable String problem,
    @Doc("It tests the newest backup in this repository, by restoring it into `pool`.")
        @Nullable String repository) {}
