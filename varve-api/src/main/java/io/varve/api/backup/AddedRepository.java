// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;

@Doc("A repository that was added.")
public record AddedRepository(
    @Doc("Its settings.") BackupRepository repository,
    @Doc("True if the location had no repository before.") boolean created) {}
