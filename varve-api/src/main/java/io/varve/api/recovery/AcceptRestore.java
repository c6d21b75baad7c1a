// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;

@Doc("Accepts what the restores from a source have left different. It restores nothing.")
public record AcceptRestore(
    @Doc("The repository or the pool of replicas, as the restore named it. It is not opened.")
        String source,
    @Doc("Only return the differences.") boolean dryRun,
    @Doc("Accept the failure of the last drill from the source instead.") boolean drill) {}
