// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import java.util.List;

@Doc("A VM that was unregistered.")
public record RemovedVm(
    @Doc("Its name.") String removed,
    @Doc("The parts of its protection that wait for it to be added again.")
        List<String> suspended) {}
