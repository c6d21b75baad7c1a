// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import com.fasterxml.jackson.annotation.JsonIgnore;
import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Replicates a disk, a pool or a VM.")
public record SendDisks(
    @Doc("A disk, pool or VM; prefix an ambiguous name with `disk:`, `pool:` or `vm:`.")
        String what,
    @Doc("`POOL` on the server, or with the admin role `HOST:POOL` or `repo::NAME`.") String to,
    @Doc("Also replicate on every upkeep.") boolean follow,
    @Doc("Send only existing snapshots.") boolean noSnapshot,
    @Doc("Whether to send saved guest memory, now and later; absent keeps the last choice.")
        @Nullable Boolean memory,
    @Doc("Ssh may ask for a password; only for a command that runs in its own process.") @JsonIgnore
        boolean interactive,
    @Doc("Become the source of replicas that follow a restored VM; its state stays as a branch.")
        boolean takeOver) {}
