// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Lets upkeep verify the newest snapshot of a VM periodically.")
public record ScheduleVerification(
    String vm,
    @Doc("The pool that has the snapshots; needed if several pools have the VM.")
        @Nullable String pool,
    @Doc("The interval, such as `1d` or `1w`.") String every,
    @Doc("As for `verifyVm`.") @Nullable String pattern,
    @Doc("As for `verifyVm`.") @Nullable String timeout,
    @Doc("As for `verifyVm`.") @Nullable String libvirt,
    @Doc("As for `verifyVm`.") @Nullable List<String> exclude,
    @Doc("Test the VM's newest backup in this repository, by restoring it into `pool`.")
        @Nullable String repository) {}
