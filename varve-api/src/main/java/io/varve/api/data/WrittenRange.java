// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("The result of a write.")
public record WrittenRange(
    @Doc("The disk, as it was given.") String disk,
    @Doc("The first byte.") long offset,
    @Doc("The number of bytes.") long writtenBytes,
    @Doc("The I/O that it caused, if that was requested.") @Nullable IoCounters io) {}
