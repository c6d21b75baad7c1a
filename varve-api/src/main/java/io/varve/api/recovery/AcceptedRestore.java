// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import java.util.List;

@Doc("The differences that no longer count as a finding.")
public record AcceptedRestore(
    @Doc("The repository or the pool of replicas.") String source,
    @Doc("False for a dry run.") boolean done,
    @Doc("Each with its VM, network, storage pool or rule.") List<String> differences) {}
