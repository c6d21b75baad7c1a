// SPDX-License-Identifier: Apache-2.0
package io.varve.api.migration;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

public record BeginMaintenance(
    String host,
    @Doc("The host that gets all its VMs. By default, each goes where most memory is free.")
        @Nullable String to) {}
