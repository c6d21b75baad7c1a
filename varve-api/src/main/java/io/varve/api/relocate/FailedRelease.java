// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Doc;
import io.varve.api.Problem;

@Doc("A VM that was not released.")
public record FailedRelease(@Doc("The VM.") String vm, @Doc("Why not.") Problem problem) {}
