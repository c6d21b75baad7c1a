// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("A warning that a file system is nearly full.")
public record LowSpace(
    @Doc("A directory on it, on the server.") String path,
    @Doc("Free space.") long freeBytes,
    @Doc("Capacity.") long totalBytes) {}
