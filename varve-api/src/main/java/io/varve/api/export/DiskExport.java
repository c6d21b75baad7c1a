// SPDX-License-Identifier: Apache-2.0
package io.varve.api.export;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("A disk or snapshot that clients can open.")
public record DiskExport(
    @Doc("Its address, which is also the export name.") String disk,
    String uri,
    String socket,
    @Doc("Its vhost-user socket, if it is exported by name.") @Nullable String vhostSocket,
    long size,
    boolean writable,
    @Doc("The number of connections.") int clients) {}
