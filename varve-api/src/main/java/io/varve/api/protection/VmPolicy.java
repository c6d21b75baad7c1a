// SPDX-License-Identifier: Apache-2.0
package io.varve.api.protection;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The settings of a VM's protection.")
public record VmPolicy(
    @Doc("The VM's name in Varve.") String vm,
    @Doc("The libvirt connection whose rule applies to it; null for none.") @Nullable String rule,
    @Doc("All settings.") List<PolicySetting> settings,
    @Doc("The schedules of its pools and disks that apply to it.") List<String> notes,
    @Doc("Those of its own settings that all VMs of its group have.")
        List<ProtectionSetting> ofGroup) {}
