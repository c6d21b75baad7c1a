// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;

public record ShowCluster(
    @Doc("Also list the owners of disks. This reads the shared pools.") boolean owners) {}
