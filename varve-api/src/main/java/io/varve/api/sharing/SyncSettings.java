// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;

@Doc("Brings a host's hooks, replications and boot tests into line with the cluster's.")
public record SyncSettings(
    @Doc("Also check that the host has the programs and reaches the destinations.")
        boolean check) {}
