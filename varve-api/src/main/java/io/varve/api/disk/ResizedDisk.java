// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;

@Doc("A disk after a resize.")
public record ResizedDisk(@JsonUnwrapped Disk disk, @Doc("Its size before.") long previousSize) {}
