// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import java.time.Instant;

@Doc("How a deleted snapshot can be recovered.")
public record Recoverable(
    @Doc("The name that it had.") String name, @Doc("When its grace period ends.") Instant until) {}
