// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;

@Doc("A VM that was unregistered.")
public record RemovedVm(@Doc("Its name.") String removed) {}
