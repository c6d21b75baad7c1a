// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("A destination of a VM.")
public record TimelineSource(
    @Doc("`POOL`, `HOST:POOL` or `repo::NAME`.") String to,
    @Doc("Why its states are not listed.") @Nullable String problem,
    @Doc("How to fix that.") @Nullable String cure) {}
