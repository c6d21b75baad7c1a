// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.vm;

import java.util.List;

/// The disks that a VM would open at its next start.
///
/// @param references see [RunningVm#references]
/// @param served the disks that it would get from a server
public record DefinedVm(
    VmIdentity identity, List<DiskReference> references, List<ServedDisk> served) {}
