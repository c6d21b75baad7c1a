// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("A disk that is adopted, released or moved.")
public record RelocatedDisk(
    @Doc("The VM's name for it; null if no registered VM has it.") @Nullable String device,
    @Doc("Its file or its address before.") String from,
    @Doc("Its file or its address afterwards.") String to,
    @Doc("The snapshots that it has afterwards.") List<String> snapshots,
    @Doc("An estimate of the data to copy; 0 if its files are only renamed.") long copyBytes,
    @Doc("libvirt copies the file that the running VM writes to.") boolean blockCopy) {}
