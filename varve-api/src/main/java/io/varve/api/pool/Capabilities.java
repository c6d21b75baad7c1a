// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import com.fasterxml.jackson.annotation.JsonProperty;
import io.varve.api.Doc;

@Doc("The operations that depend on a pool's storage and members.")
public record Capabilities(
    @Doc("Storage snapshots (external snapshots, in libvirt's terms).")
        @JsonProperty("storage-snapshot")
        Capability storageSnapshot,
    @Doc("Compute snapshots (internal snapshots).") @JsonProperty("compute-snapshot")
        Capability computeSnapshot,
    @Doc("Clones that share layers with their origin.") @JsonProperty("fast-clone")
        Capability fastClone,
    @Doc("Independent copies.") @JsonProperty("full-clone") Capability fullClone) {}
