// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import java.time.Instant;

@Doc("The space of a pool at one time.")
public record SpaceSample(
    @Doc("The pool.") String pool,
    @Doc("When it was measured.") Instant time,
    @Doc("Space that its layer files used.") long usedBytes,
    @Doc("Free space of its file system.") long freeBytes) {}
