// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Lists VMs.")
public record ListVms(
    @Doc("Only VMs with this name; `*`, `?` and `[…]` are wildcards.") @Nullable String match,
    @Doc("Only VMs in this state.") @Nullable VmStatus status,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset) {}
