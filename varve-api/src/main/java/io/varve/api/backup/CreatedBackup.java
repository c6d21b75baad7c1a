// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;
import java.util.List;

@Doc("The result for one VM, or for a disk without a VM.")
public record CreatedBackup(
    @Doc("Its newest backup.") StoredBackup backup,
    @Doc("False if the repository already had it.") boolean created,
    @Doc(
            "Data uploaded, after deduplication and compression, with the list of chunks and the"
                + " index.")
        long uploadedBytes,
    @Doc("The backups that the retention has deleted.") List<StoredBackup> expired) {}
