// SPDX-License-Identifier: Apache-2.0
package io.varve.api.export;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The result of a detach.")
public record DetachedDisk(
    String disk,
    @Doc("The pools and patterns that still export the disk.") List<String> servedBy,
    @Doc("Why there was no export to remove, if only a VM was changed.")
        @Nullable String notExported,
    @Doc("The host whose attachment was revoked without the help of this home's server.")
        @Nullable String revokedOn,
    @Nullable String vm,
    @Doc("The VM's name for the device; null if it did not have the disk.") @Nullable String device,
    @Doc("The disk was unplugged from the running guest.") boolean live,
    @Doc("The VM is running, and sees its new definition after a shutdown and start.")
        boolean restartNeeded) {}
