// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Selects boot tests.")
public record ListVerifications(
    @Doc("Only VMs whose name matches this glob.") @Nullable String match) {}
