// SPDX-License-Identifier: Apache-2.0
package io.varve.api.migration;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Asks where the maintenance of a host would put its VMs.")
public record ShowMaintenancePlan(
    String host, @Doc("The host that would get all its VMs.") @Nullable String to) {}
