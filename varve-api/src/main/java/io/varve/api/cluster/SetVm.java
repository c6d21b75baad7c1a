// SPDX-License-Identifier: Apache-2.0
package io.varve.api.cluster;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Changes how a cluster restarts a VM. Fields that are left out keep their value.")
public record SetVm(
    @Doc("The VM.") String vm,
    @Nullable RestartSetting restart,
    @Doc("From 0 to 999; 100 by default. Lower numbers are restarted first.")
        @Nullable Integer order) {}
