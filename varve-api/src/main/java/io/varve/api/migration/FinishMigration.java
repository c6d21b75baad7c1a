// SPDX-License-Identifier: Apache-2.0
package io.varve.api.migration;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

public record FinishMigration(
    String vm,
    @Doc("The VM's address on the target, such as `qmp:SOCKET`. By default, the one it had.")
        @AdminOnly
        @Nullable String address) {}
