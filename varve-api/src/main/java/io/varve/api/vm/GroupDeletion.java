// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;

@Doc("What deleting a snapshot from several VMs did.")
public record GroupDeletion(@Doc("Each VM that had it.") List<VmDeletion> vms) {}
