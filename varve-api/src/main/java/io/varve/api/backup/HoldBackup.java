// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Protects a backup from retention and from deletion. The backup gets another id.")
public record HoldBackup(
    @Doc("The repository's name.") String repository,
    @Doc("The name of the VM or the disk.") String name,
    @Doc("The name of the snapshot, or at least eight digits of the backup's id.") String snapshot,
    @Doc("A one-line reason.") @Nullable String reason) {}
