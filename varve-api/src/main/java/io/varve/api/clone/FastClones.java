// SPDX-License-Identifier: Apache-2.0
package io.varve.api.clone;

import io.varve.api.Doc;
import io.varve.api.disk.DiskCopy;
import java.util.List;

@Doc("The fast clones that were created.")
public record FastClones(
    @Doc("The clones.") List<DiskCopy> clones,
    @Doc("How long the operation took, without its jobs.") long durationMicros) {}
