// SPDX-License-Identifier: Apache-2.0
package io.varve.api.files;

import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("A directory entry. Its name comes from the guest and is untrusted.")
public record FileEntry(
    @Doc("Its name.") String name,
    @Doc("True for a directory.") boolean folder,
    @Doc("Its type.") FileKind kind,
    @Doc("Its size in bytes.") long size,
    @Doc("When it was last modified; on ext file systems, to the minute.")
        @Nullable Instant modified) {}
