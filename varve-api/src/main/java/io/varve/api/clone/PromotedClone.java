// SPDX-License-Identifier: Apache-2.0
package io.varve.api.clone;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import io.varve.api.disk.Disk;
import java.util.List;

@Doc("A clone that now owns the snapshots that back it.")
public record PromotedClone(
    @JsonUnwrapped Disk disk,
    @Doc("The disk that owned them, and is now a clone.") String from,
    @Doc("The names of those snapshots, oldest first.") List<String> taken) {}
