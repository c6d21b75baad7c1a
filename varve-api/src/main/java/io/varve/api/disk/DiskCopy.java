// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("The result of a clone, an import or an export.")
public record DiskCopy(
    @Doc("The new disk; for an export, the source.") Disk disk,
    @Doc("The snapshot that it was made from.") @Nullable String snapshot,
    @Doc("True if that snapshot was taken for this purpose.") boolean snapshotTaken,
    @Doc("Data that was copied.") long copiedBytes,
    @Doc("Data that is shared by reflinks.") long sharedBytes,
    @Doc("Holes and zeros.") long skippedBytes) {}
