// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;

@Doc("Requests as a guest made them.")
public record GuestCounters(
    @Doc("Number of reads.") long reads,
    @Doc("Bytes read.") long readBytes,
    @Doc("Number of writes.") long writes,
    @Doc("Bytes written.") long writeBytes,
    @Doc("Number of discards.") long discards,
    @Doc("Number of flushes.") long flushes) {}
