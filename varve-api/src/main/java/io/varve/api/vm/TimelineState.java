// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import java.util.UUID;

@Doc("A snapshot of a whole VM, and where it is stored.")
public record TimelineState(
    @Doc("Its name.") String name,
    @Doc("What a revert takes: its name, or `#ID` if another state has that name too.")
        String selector,
    @Doc("When it was taken.") Instant taken,
    @Doc("True if the VM's own disks have it.") boolean local,
    @Doc("The destinations that have it, nearest first.") List<String> destinations,
    @Doc("Its id, for a revert to `NAME#ID`.") UUID id) {}
