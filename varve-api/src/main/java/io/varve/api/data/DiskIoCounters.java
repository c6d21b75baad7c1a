// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;

@Doc("The I/O of a disk since its creation or the last reset.")
public record DiskIoCounters(
    @JsonUnwrapped IoCounters io, @Doc("The disk, as it was given.") String disk) {}
