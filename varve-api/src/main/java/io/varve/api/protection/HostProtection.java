// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import java.util.List;

@Doc("What the rule for all domains has done, or would do.")
public record HostProtection(
    @Doc("The URI of the libvirt connection.") String libvirt,
    @Doc("False for a plan.") boolean done,
    @Doc("False if a step has failed for some VM.") boolean ok,
    @Doc("The VMs that the rule covers.") List<ProtectionReport> vms,
    @Doc("The VMs that it no longer covers.") List<ProtectionReport> ended,
    @Doc("The other domains, each with the reason.") List<String> skipped,
    @Doc("The patterns of `except` that match no domain.") List<String> unmatched) {}
