// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;

@Doc("What deleting a snapshot from several VMs would free.")
public record GroupDeletionPreview(
    @Doc("The preview of each VM that has it.") List<VmDeletionPreview> vms) {}
