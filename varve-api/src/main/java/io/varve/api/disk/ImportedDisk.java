// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import java.util.List;
import java.util.Map;

@Doc("The result of an import.")
public record ImportedDisk(
    @JsonUnwrapped DiskCopy copy,
    @Doc("What the file was detected as.") String source,
    @Doc("The other disks of an OVA.") List<DiskCopy> furtherDisks,
    @Doc("The names of the snapshots that were imported, by disk.")
        Map<String, List<String>> importedSnapshots,
    @Doc("How long the operation took, without its jobs.") long durationMicros) {}
