// SPDX-License-Identifier: Apache-2.0
package io.varve.api.export;

import io.varve.api.Doc;

@Doc("A disk or snapshot that NBD clients can open.")
public record DiskExport(
    @Doc("Its address, which is also the export name.") String disk,
    String uri,
    String socket,
    long size,
    boolean writable,
    @Doc("The number of connections.") int clients) {}
