// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import java.util.List;

@Doc("What was done to protect several VMs, or would be.")
public record GroupProtection(
    @Doc("False if a step has failed for some VM.") boolean ok,
    @Doc("The report of each VM.") List<ProtectionReport> vms) {}
