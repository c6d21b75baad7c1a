// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("One snapshot and its replica.")
public record ReplicaComparison(
    String disk,
    @Doc("Null if the disk has no replica.") @Nullable String to,
    @Doc("Null if no snapshot could be compared.") @Nullable String snapshot,
    @Doc("The SHA-256 tree digest of the source, in hexadecimal.") @Nullable String digest,
    @Doc("The same for the replica.") @Nullable String replicaDigest,
    boolean equal,
    @Doc("Why they could not be compared.") @Nullable String problem,
    @Doc("How to repair the side that is damaged; null if no damage was found.")
        @Nullable String cure) {}
