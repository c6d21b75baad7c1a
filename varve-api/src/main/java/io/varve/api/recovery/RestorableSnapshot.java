// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import java.time.Instant;

@Doc("A VM snapshot in a replica.")
public record RestorableSnapshot(
    @Doc("Its name.") String name,
    @Doc("When it was taken.") Instant taken,
    @Doc("True for the one that the VM was last on.") boolean current) {}
