// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("The cluster's record of a libvirt VM that has a disk in a shared pool.")
public record ClusterVm(
    UUID id,
    String name,
    @Doc("Null if its host was removed from the cluster.") @Nullable String host,
    @Doc("Its shared pools.") List<String> pools,
    @Doc("It was started, and nobody has stopped it since.") boolean shouldRun,
    @Doc("It was running when its host last checked, and that host is up.") boolean running,
    RestartSetting restart,
    @Doc("VMs with a lower number are restarted first.") int order,
    long memoryBytes,
    @Doc("Why it is not running although it should, or could not be moved.")
        @Nullable String problem) {}
