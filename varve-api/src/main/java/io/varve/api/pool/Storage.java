// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("The file system or block device of a pool, as probed with a temporary file.")
public record Storage(
    @Doc("The type of the file system, or `block device`.") String fileSystem,
    @Doc("Holes can be punched.") boolean punch,
    @Doc("Files can share blocks.") boolean reflink,
    @Doc("O_DIRECT works.") boolean directIo,
    @Doc("Holes take no space and can be detected.") boolean sparse,
    @Doc("Open-file-description locks work.") boolean locks,
    @Doc("Block size.") long blockBytes,
    @Doc("Capacity, or 0 if it is unknown.") long totalBytes,
    @Doc("Space available to an unprivileged user.") long freeBytes) {}
