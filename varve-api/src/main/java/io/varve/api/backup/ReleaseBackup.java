// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;

@Doc("Releases the hold on a backup. The backup gets another id.")
public record ReleaseBackup(
    @Doc("The repository's name.") String repository,
    @Doc("The name of the VM or the disk.") String name,
    @Doc("The name of the snapshot, or at least eight digits of the backup's id.")
        String snapshot) {}
