// SPDX-License-Identifier: Apache-2.0
package io.varve.api.files;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The entries of a directory in a snapshot.")
public record FileList(
    @JsonUnwrapped FileSource source,
    @Doc("The entries.") List<FileEntry> files,
    @Doc("The number of entries that match; present only with `limit` or `offset`.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Integer total) {}
