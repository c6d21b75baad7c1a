// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;

@Doc("Several VMs after a revert.")
public record RevertedVmGroup(@Doc("Each VM.") List<RevertedVm> vms) {}
