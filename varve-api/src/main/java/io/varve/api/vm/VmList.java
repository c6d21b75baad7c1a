// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("VMs, by name.")
public record VmList(
    @Doc("The VMs.") List<Vm> vms,
    @Doc("The number of entries that match; present only with `limit` or `offset`.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Integer total) {}
