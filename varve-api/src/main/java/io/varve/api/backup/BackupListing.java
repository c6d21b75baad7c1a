// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;
import java.util.List;

@Doc("The backups in a repository.")
public record BackupListing(
    @Doc("By name, and then oldest first.") List<StoredBackup> backups,
    @Doc("The snapshot files that cannot be read.") List<String> problems) {}
