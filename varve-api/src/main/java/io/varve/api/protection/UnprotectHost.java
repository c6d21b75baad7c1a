// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Removes the rule for all domains, and ends the protection that it has set up.")
public record UnprotectHost(
    @AdminOnly
        @Doc(
            "The URI of the libvirt connection; by default `qemu:///system`, or else that of"
                + " virsh.")
        @Nullable String libvirt,
    @Doc("Only check the request, and return its plan.") boolean dryRun) {}
