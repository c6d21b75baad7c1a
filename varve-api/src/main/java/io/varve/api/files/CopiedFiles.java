// SPDX-License-Identifier: Apache-2.0
package io.varve.api.files;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The result of copying files from a snapshot.")
public record CopiedFiles(
    @JsonUnwrapped FileSource source,
    @Doc("The copy on the server.") String to,
    @Doc("The devices, FIFOs and sockets, which are not copied.") List<String> leftOut,
    @Doc("Present if the copy is a symbolic link: its target.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable String linkTarget) {}
