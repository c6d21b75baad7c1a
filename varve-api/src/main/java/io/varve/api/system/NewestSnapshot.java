// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import io.varve.api.vm.Consistency;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("The newest snapshot of a VM or disk.")
public record NewestSnapshot(
    @Doc("Its name.") String name,
    @Doc("When it was taken.") Instant created,
    @Doc("Its age.") long ageSeconds,
    @Doc("Its consistency, if it was recorded.") @Nullable Consistency consistency) {}
