// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;

@Doc("Stops replicating to a destination. The replicas stay.")
public record ForgetReplicas(
    @Doc("A disk, pool or VM; prefix an ambiguous name with `disk:`, `pool:` or `vm:`.")
        String what,
    @Doc("The destination; one on another host needs the admin role.") String to) {}
