// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;

@Doc("The VMs that a list stands for.")
public record VmNames(
    @Doc("Their names. A domain with the whole text as its name wins over a list.")
        List<String> vms) {}
