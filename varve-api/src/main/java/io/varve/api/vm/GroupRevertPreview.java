// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;

@Doc("What a revert of several VMs would do.")
public record GroupRevertPreview(@Doc("The preview of each VM.") List<VmRevertPreview> vms) {}
