// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import java.util.Map;
import org.jspecify.annotations.Nullable;

@Doc("How to resolve an attention item.")
public record Fix(
    @Doc("What to do.") String description,
    @Doc("The operation that does it, if there is one.") @Nullable String operationId,
    @Doc("The fields of that operation's request. Commas separate the values of a list.")
        Map<String, String> arguments,
    @Doc("The same as a shell command, with which the description ends.") @Nullable String command,
    @Doc("What it discards; null for nothing.") @Nullable String discards,
    @Doc("What it does, as sentences that need no command.") String purpose) {}
