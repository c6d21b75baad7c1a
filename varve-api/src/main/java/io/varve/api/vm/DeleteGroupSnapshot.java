// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Deletes a snapshot from several VMs. All are checked first.")
public record DeleteGroupSnapshot(
    @Doc("The VMs, which must be on one host.") List<String> vms,
    @Doc("The snapshot.") String snapshot,
    @Doc("How long it stays recoverable, such as `24h` or `none`; the pool's setting by default.")
        @Nullable String grace,
    @Doc("Queue the resulting merges and return.") boolean background) {}
