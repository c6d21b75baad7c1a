// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;
import java.util.List;

@Doc("The results of a replication.")
public record Transfers(
    @Doc("The disks that were replicated.") List<Transfer> copies,
    @Doc("The disks that were not.") List<FailedTransfer> failed,
    @Doc("Followed disks that will approach libvirt's limit on layers.") List<String> warnings) {}
