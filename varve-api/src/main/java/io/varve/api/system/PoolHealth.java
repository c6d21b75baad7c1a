// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Whether one pool is usable.")
public record PoolHealth(
    @Doc("The pool.") String name, @Doc("Why it is not.") @Nullable String problem) {}
