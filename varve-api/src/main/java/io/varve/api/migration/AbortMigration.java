// SPDX-License-Identifier: Apache-2.0
package io.varve.api.migration;

import io.varve.api.Doc;

public record AbortMigration(
    String vm,
    @Doc("Also if the guest has arrived on the target. It loses its served disks there.")
        boolean force) {}
