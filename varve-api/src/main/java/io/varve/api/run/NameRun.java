// SPDX-License-Identifier: Apache-2.0
package io.varve.api.run;

import io.varve.api.Doc;

@Doc("Names a run.")
public record NameRun(@Doc("Its ID, or the start of it.") String run) {}
