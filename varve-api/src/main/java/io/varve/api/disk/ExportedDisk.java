// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;

@Doc("The result of an export.")
public record ExportedDisk(
    @JsonUnwrapped DiskCopy copy,
    @Doc("The image on the server.") String file,
    @Doc("Its format.") DiskFormat format,
    @Doc("How long the operation took, without its jobs.") long durationMicros) {}
