// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import java.time.Instant;

@Doc("The latest boot test of a VM snapshot.")
public record Verification(
    String pool,
    String vm,
    String snapshot,
    @Doc("When the test began.") Instant time,
    long durationMicros,
    boolean passed,
    @Doc("What showed that the guest is up, or why it is not.") String detail) {}
