// SPDX-License-Identifier: Apache-2.0
package io.varve.api.host;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc(
    "Moves the disks and VMs of a host whose lease has expired to the host that gets the request."
        + " VMs that do not fit there go to the host with the most free memory.")
public record TakeOverHost(
    @Doc("The name of the failed host.") String host,
    @Doc("Start the VMs that were running.") boolean restart,
    @Doc("Only the disks in these pools; empty for all shared pools.") List<String> pools,
    @Doc("How long to wait for the host's locks; if left out, 120, or the NFS lease plus 30.")
        @Nullable Integer waitSeconds) {}
