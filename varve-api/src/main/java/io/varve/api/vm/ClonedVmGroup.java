// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;

@Doc("The clones of several VMs.")
public record ClonedVmGroup(
    @Doc("The clones of each VM, in the order of the request.") List<ClonedVms> vms) {}
