// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("A shared pool on one host.")
public record PoolHost(
    @Doc("The host.") String host,
    @Doc("The pool's directory there; null if the host does not have the pool.")
        @Nullable String path,
    @Doc("Why the host does not have it.") @Nullable String problem) {}
