// SPDX-License-Identifier: Apache-2.0
package io.varve.api.host;

import io.varve.api.Doc;

@Doc("The takeover settings of a shared pool.")
public record PoolTakeover(
    String pool,
    @Doc("`manual`, `auto` or `restart`.") String mode,
    @Doc("From the end of a host's lease to its automatic takeover.") long delaySeconds) {}
