// SPDX-License-Identifier: Apache-2.0
package io.varve.api.doctor;

import io.varve.api.Doc;
import io.varve.api.pool.LowSpace;
import io.varve.api.system.AttentionItem;
import java.util.List;

@Doc("The problems of pools.")
public record Examination(
    @Doc("The findings for each pool.") List<PoolFindings> pools,
    @Doc("VMs that are close to libvirt's limit on layers.") List<String> warnings,
    @Doc("File systems that are nearly full.") List<LowSpace> lowSpace,
    @Doc("What 'varve status' reports.") List<AttentionItem> findings) {}
