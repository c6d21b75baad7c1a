// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("The versions of the software that answers.")
public record Version(
    @Doc("Varve's version.") String varve,
    @Doc("The Java runtime's version.") String java,
    @Doc("The operating system and its version.") String system,
    @Doc("The commit that was built, with `+` if it had local changes.") @Nullable String commit) {}
