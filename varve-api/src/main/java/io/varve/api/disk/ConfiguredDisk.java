// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;

@Doc("The settings of a disk after a change.")
public record ConfiguredDisk(
    @Doc("Its address.") String disk,
    @JsonUnwrapped ServeSettings settings,
    @Doc("A server has the disk attached, and applies the settings.") boolean served) {}
