// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;

@Doc("Requests to the host's storage.")
public record HostCounters(
    @Doc("Number of reads.") long reads,
    @Doc("Bytes read.") long readBytes,
    @Doc("Number of writes.") long writes,
    @Doc("Bytes written.") long writeBytes,
    @Doc("Number of flushes.") long flushes,
    @Doc("Number of holes punched.") long punches,
    @Doc("Bytes punched.") long punchedBytes) {}
