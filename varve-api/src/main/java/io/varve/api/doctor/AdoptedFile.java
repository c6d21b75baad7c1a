// SPDX-License-Identifier: Apache-2.0
package io.varve.api.doctor;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("One file of an adopted chain.")
public record AdoptedFile(
    @Doc("Its old path.") String from,
    @Doc("Its path in the pool; null in a dry run.") @Nullable String to,
    @Doc("The disk that it belongs to.") String disk,
    @Doc("The snapshot that it becomes; null for the active layer.") @Nullable String snapshot,
    @Doc("The old path of its backing file.") @Nullable String base) {}
