// SPDX-License-Identifier: Apache-2.0
package io.varve.api.migration;

import io.varve.api.Doc;
import java.util.List;

@Doc("The maintenance state of a host.")
public record Maintenance(
    String host,
    boolean maintenance,
    List<MigratedVm> migrated,
    @Doc(
            "VMs that are off and that the cluster has no record of. They stay registered on the"
                + " host.")
        List<String> stopped) {}
